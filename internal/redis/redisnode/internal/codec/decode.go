package codec

import (
	"bufio"
	"cmp"
	"fmt"
	"slices"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// Decoder reads the replies to the calls of one connection. It avoids allocations for successful calls.
type Decoder struct {
	*resp.Reader
	// These are the last trailer's values. They rarely change, so reusing them saves allocations.
	guard, replID, evicted string
	// lent is the memory of the last call's answers.
	lent []protocol.Answer
}

// NewDecoder returns a Decoder that reads from in.
func NewDecoder(in *bufio.Reader) *Decoder { return &Decoder{Reader: resp.NewReader(in)} }

// Result is what the replies to a call show.
type Result struct {
	// Reply.Answers is valid until the Decoder reads the next call.
	Reply protocol.Reply
	// Refusal is the server's error, if it fails the call as a whole.
	Refusal error
	// Acted is true if the server may have carried out a part of the call.
	Acted bool
	// Skipped has the indexes of the operations whose script did not run, but may run in NextMode.
	Skipped  []int
	NextMode EvalMode
	// ScriptRan is true if the server has run a script in the call's mode.
	ScriptRan bool
	// StopMerging is true if the server has refused ZMSCORE or MGET, or has sent a huge value.
	StopMerging bool
}

// Call reads the replies to what [Encoder.Call] has written. The reply is valid only if d.Err returns nil afterwards.
func (d *Decoder) Call(c *protocol.Call, f *Format) Result {
	var r Result
	r.Reply.Answers = d.lendAnswers(len(c.Ops))
	for from, to := range f.groups(c.Ops) {
		ops, answers := c.Ops[from:to], r.Reply.Answers[from:to]
		if f.isFrame(&ops[0]) {
			frames := frameReader{Reader: d.Reader, ops: ops, answers: answers}
			frames.read()
			r.Acted = r.Acted || frames.acted
			r.Refusal = cmp.Or(frames.refusal, r.Refusal)
			r.StopMerging = r.StopMerging || frames.stopsMerging
		} else if skipped := d.run(&r, f.Mode, f.Scripted && c.Trailed(), ops, answers); skipped {
			for i := from; i < to; i++ {
				r.Skipped = append(r.Skipped, i)
			}
		}
	}
	if c.Trailed() {
		if err := d.trailer(&r.Reply.Trailer, c, f); err != nil {
			r.Refusal = err
		}
	}
	return r
}

// run reads the replies to one run of the script, and reports whether it has to be sent again in r.NextMode.
func (d *Decoder) run(r *Result, mode EvalMode, withTrailer bool, ops []protocol.Op, answers []protocol.Answer) (skipped bool) {
	var loadErr error
	if mode == EvalAfterLoad {
		_, loadErr = d.Text()
	}
	err := d.answers(answers, ops, withTrailer)
	if err == nil && withTrailer {
		now, first := d.Int()
		guard, second := d.Text()
		d.Fail(cmp.Or(first, second))
		r.Reply.Time, r.Reply.Guard = now, reuse(&d.guard, guard)
	}
	next, skipped := mode.Next(loadErr, err)
	switch {
	case skipped:
		r.NextMode = next
	case err != nil:
		r.Refusal = err
		r.Acted = r.Acted || rediserr.MayHaveRun(err)
	default:
		r.Acted = true
		r.ScriptRan = true
	}
	return skipped
}

// lendAnswers returns n empty answers, which are valid until the next call. Reusing them keeps renewals
// from creating garbage, which would double the memory of a process that holds many leases.
func (d *Decoder) lendAnswers(n int) []protocol.Answer {
	clear(d.lent)
	d.lent = slices.Grow(d.lent[:0], n)[:n]
	return d.lent
}

// answers reads the reply to one run of the script, in any of the forms that call.lua describes, up to its trailer.
func (d *Decoder) answers(answers []protocol.Answer, ops []protocol.Op, withTrailer bool) error {
	switch kind := d.NextKind(); {
	case withTrailer:
		if refusal := d.Array(len(ops) + 2); refusal != nil {
			return refusal
		}
	case kind == ':':
		done, _ := d.Int()
		d.Fail(decodeAllDone(answers, ops, done))
		return nil
	case kind == '$':
		if len(ops) != 1 {
			d.Fail(resp.Malformed(fmt.Sprintf("one answer for %d operations", len(ops))))
		}
	default:
		if refusal := d.Array(len(ops)); refusal != nil {
			return refusal
		}
	}
	for i := range ops {
		text, _ := d.Text() // an error in its place has no text, which is malformed
		d.Fail(decodeAnswer(&answers[i], ops[i].Kind, text))
	}
	return nil
}
