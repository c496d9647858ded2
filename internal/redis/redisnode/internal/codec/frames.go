package codec

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"strconv"
	"strings"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// A frame is the six plain commands of an exclusive Acquire. The lease's SET goes first and the key is read last,
// because a token counts only if the counter was raised while the lease's key existed.
//
// Several frames are merged to save the server commands: all SETs, one ZMSCORE, one ZADD, all EXISTSs,
// one MGET. Each frame keeps the order of its own commands. Merged frames belong to different shards, so
// they share no data, and the answers are the same as if the frames ran one after another.

// isFrame reports whether op travels as plain commands.
func isFrame(op *protocol.Op) bool {
	return op.Kind == protocol.Acquire && op.Mode == protocol.Exclusive
}

// mergeable returns how many of the first operations are frames of different shards.
func mergeable(ops []protocol.Op) int {
	var taken [protocol.Shards / 64]uint64 // a bit for each shard
	for i := range ops {
		shard := protocol.Shard(ops[i].Name)
		word, bit := &taken[shard/64], uint64(1)<<(shard%64)
		if !isFrame(&ops[i]) || *word&bit != 0 {
			return i
		}
		*word |= bit
	}
	return len(ops)
}

// frames writes one frame, or several merged frames. A single frame does not need ZMSCORE and MGET.
func (e *Encoder) frames(c *protocol.Call, ops []protocol.Op) {
	for i := range ops {
		e.command("SET", 5)
		e.key(e.keys.lease, ops[i].Name)
		e.lease(ops[i].ID, &ops[i])
		e.ifAbsentUntil(ops[i].Expires)

		trace := protocol.Trace{ID: ops[i].ID, Expires: ops[i].Expires, TTL: ops[i].TTL, Clocks: c.Clocks}
		e.command("SET", 5)
		e.key(e.keys.trace, ops[i].Name)
		e.scratchWord(appendRecord(trace.Append(e.scratch), &ops[i])) // a string for Trace.Record would be allocated
		e.ifAbsentUntil(trace.KeptUntil())
	}

	if len(ops) == 1 {
		e.command("ZSCORE", 2)
	} else {
		e.command("ZMSCORE", 1+len(ops))
	}
	e.word(e.keys.counters)
	for i := range ops {
		e.shard(&ops[i])
	}

	e.command("ZADD", 2+2*len(ops))
	e.word(e.keys.counters)
	e.word("GT")
	for i := range ops {
		e.number(int64(ops[i].Token))
		e.shard(&ops[i])
	}

	// EXISTS counts a key as often as it is named, so the sum has one bit for each.
	for i := range ops {
		e.command("EXISTS", flagTraced+flagKept+flagQueued)
		for range flagTraced {
			e.key(e.keys.traces, ops[i].Name)
		}
		for range flagKept {
			e.key(e.keys.kept, ops[i].Name)
		}
		e.key(e.keys.queue, ops[i].Name)
	}

	if len(ops) == 1 {
		e.command("GETRANGE", 3)
		e.key(e.keys.lease, ops[0].Name)
		e.word("0")
		e.word("31")
		return
	}
	e.command("MGET", len(ops))
	for i := range ops {
		e.key(e.keys.lease, ops[i].Name)
	}
}

// ifAbsentUntil writes the options of a frame's SET.
func (e *Encoder) ifAbsentUntil(expires int64) {
	e.word("NX")
	e.word("PXAT")
	e.number(expires)
}

// frameReader reads the replies to what Encoder.frames has written, into one answer for each frame.
type frameReader struct {
	*resp.Reader
	ops     []protocol.Op
	answers []protocol.Answer

	// acted is true if the server took one of the writes.
	acted bool
	// refusal is a frame's first error, if that concerns the whole server.
	refusal error
	// stopsMerging is true if the server has refused ZMSCORE or MGET, or has sent a huge value.
	stopsMerging bool
}

func (f *frameReader) read() {
	for i := range f.answers {
		hasLease, leaseErr := f.readSet()
		hasTrace, traceErr := f.readSet()
		f.answers[i] = protocol.Answer{Code: protocol.Refused, Traced: !hasTrace}
		if hasLease {
			f.answers[i].Code = protocol.Granted
		}
		f.fail(i, cmp.Or(leaseErr, traceErr))
	}

	f.readEach(f.readCounter)

	_, err := f.Int()
	f.acted = f.acted || err == nil
	f.failAll(err)

	for i := range f.answers {
		flags, err := f.Int()
		if f.answers[i].Traced {
			flags |= flagTraced
		}
		if f.isIntact(i) {
			setFlags(&f.answers[i], flags&(flagQueued|flagKept|flagTraced))
		}
		f.fail(i, err)
	}

	f.readEach(f.readHolder)
}

// readSet reads the reply to a SET with NX.
func (f *frameReader) readSet() (stored bool, err error) {
	text, err := f.Text()
	f.acted = f.acted || err == nil
	return string(text) == "OK", err
}

// readEach reads the reply to a command that merged frames share, with one entry for each frame.
func (f *frameReader) readEach(readEntry func(frame int)) {
	if len(f.answers) == 1 {
		readEntry(0)
		return
	}
	err := f.Array(len(f.answers))
	if err == nil {
		for i := range f.answers {
			readEntry(i)
		}
		return
	}
	if !rediserr.IsCommandUnavailable(err) {
		f.failAll(err)
		return
	}
	// The permissions have changed since the hello, but may still allow single frames. These frames
	// therefore do not count as votes, and the caller tries another round.
	f.stopsMerging = true
	for i := range f.answers {
		if f.isIntact(i) {
			f.answers[i] = protocol.Answer{Code: protocol.NoGuard}
		}
	}
}

func (f *frameReader) readCounter(frame int) {
	score, err := f.Text()
	if score != nil && f.isIntact(frame) {
		f.answers[frame].Counter, err = parseCounter(score)
	}
	f.fail(frame, err)
}

func (f *frameReader) readHolder(frame int) {
	// No lease is longer than the buffer. MGET would return such a value with each attempt, and delay
	// all later replies.
	value, skipped, err := f.TextUpTo(resp.BufferSize)
	f.stopsMerging = f.stopsMerging || skipped
	a, id := &f.answers[frame], f.ops[frame].ID
	if a.Code == protocol.Granted && !bytes.HasPrefix(value, []byte(id)) {
		a.Code = protocol.Stale
	}
	if err != nil && !strings.HasPrefix(err.Error(), "WRONGTYPE") { // the undo reports that one
		f.fail(frame, err)
	}
}

// isIntact reports whether no command of a frame has failed so far.
func (f *frameReader) isIntact(frame int) bool {
	code := f.answers[frame].Code
	return code != protocol.Failed && code != protocol.NoGuard
}

// fail makes err the answer of a frame, unless err is nil or not the frame's first error.
func (f *frameReader) fail(frame int, err error) {
	if err == nil || !f.isIntact(frame) {
		return
	}
	f.answers[frame] = failedAnswer(err.Error())
	if rediserr.ConcernsServer(err) {
		f.refusal = cmp.Or(f.refusal, err)
	}
}

func (f *frameReader) failAll(err error) {
	for i := range f.answers {
		f.fail(i, err)
	}
}

var errBadCounter = errors.New("bad counter")

// parseCounter reads a score, which some servers write with an exponent.
func parseCounter(score []byte) (uint64, error) {
	n, err := strconv.ParseFloat(string(score), 64)
	if err != nil || n < 0 || n >= protocol.MaxExact-1 || n != math.Trunc(n) {
		return 0, errBadCounter
	}
	return uint64(n), nil
}
