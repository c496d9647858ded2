package redisnode

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode/internal/rediserr"
	"example.com/redlock/redisnode/internal/resp"
)

// decoder reads the replies to the calls of one connection, without allocating.
type decoder struct {
	*resp.Reader
	// These are of the last trailer. The next one mostly has the same.
	guard, replID, evicted string
	// lent is the memory of the last call's answers.
	lent []protocol.Answer
}

// newDecoder returns a Decoder that reads from in.
func newDecoder(in *bufio.Reader) *decoder { return &decoder{Reader: resp.NewReader(in)} }

// lendAnswers returns n empty answers, which are valid until the next call. So renewals leave no
// garbage, which would double the memory of a process that holds many leases.
func (d *decoder) lendAnswers(n int) []protocol.Answer {
	clear(d.lent)
	d.lent = slices.Grow(d.lent[:0], n)[:n]
	return d.lent
}

// answers reads the reply to one run of the script, in any of the forms that call.lua describes.
func (d *decoder) answers(answers []protocol.Answer, ops []protocol.Op) error {
	switch d.NextKind() {
	case ':':
		done, _ := d.Int()
		d.Fail(decodeAllDone(answers, ops, done))
		return nil
	case '$':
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

// trailer reads the replies to a trailer. It leaves out a part that is refused.
// It returns only a refusal that concerns the whole server.
func (d *decoder) trailer(t *protocol.Trailer, c *protocol.Call, splitInfo bool) error {
	var refusals [5]error
	refusals[0] = d.Array(2)
	if refusals[0] == nil {
		seconds, first := d.Int()
		micros, second := d.Int()
		d.Fail(cmp.Or(first, second))
		t.Time = seconds*1e6 + micros
	}
	var text []byte
	text, refusals[1] = d.Text()
	t.Guard = reuse(&d.guard, text)
	for i := range infoIdentity(c, splitInfo) {
		text, refusals[2+i] = d.Text()
		if c.Evictions && i == 0 {
			t.Evicted = reuse(&d.evicted, evictedKeys(text))
		}
		if replID := masterReplID(text); replID != nil {
			t.Life = reuse(&d.replID, replID)
		}
	}
	if c.Durable {
		text, refusals[4] = d.Text()
		if !aofEnabled(text) {
			t.Life = ""
		}
	}
	for _, refusal := range refusals {
		if rediserr.ConcernsServer(refusal) {
			return refusal
		}
	}
	return nil
}

// reuse returns text as a string. It allocates only if text differs from the last one.
func reuse(last *string, text []byte) string {
	if *last != string(text) {
		*last = string(text)
	}
	return *last
}

var (
	infoReplication = []string{"INFO", "replication"}
	infoWithStats   = []string{"INFO", "replication", "stats"}
	infoPersistence = []string{"INFO", "persistence"}

	replIDOnly          = [][]string{infoReplication}
	replIDAndEvictions  = [][]string{infoWithStats}
	evictionsThenReplID = [][]string{{"INFO", "stats"}, infoReplication}
)

// infoIdentity returns the commands that show whether the node has restarted, been promoted or evicted
// keys. The first shows the evictions, and the last the life.
func infoIdentity(c *protocol.Call, split bool) [][]string {
	switch {
	case c.BestEffort:
		return nil
	case !c.Evictions:
		return replIDOnly
	case split:
		return evictionsThenReplID
	}
	return replIDAndEvictions
}

func evictedKeys(info []byte) []byte { return infoField(info, "\nevicted_keys:") }

// infoField returns the rest of the line that begins with head.
func infoField(info []byte, head string) []byte {
	_, rest, _ := bytes.Cut(info, []byte(head))
	value, _, _ := bytes.Cut(rest, []byte("\r"))
	return value
}

// masterReplID finds master_replid in the reply to infoReplication. A replica has no life of its own.
func masterReplID(info []byte) []byte {
	if !bytes.Contains(info, []byte("\nrole:master\r")) {
		return nil
	}
	return infoField(info, "\nmaster_replid:")
}

// aofEnabled reads the reply to infoPersistence.
func aofEnabled(info []byte) bool { return bytes.Contains(info, []byte("\naof_enabled:1")) }
