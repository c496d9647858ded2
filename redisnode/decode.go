package redisnode

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"

	"example.com/redlock/internal/redis/protocol"
)

// decoder reads the replies to calls where they lie in the buffer. The error that a method
// returns is the server's refusal of a command.
type decoder struct {
	r *bufio.Reader
	// broken says why the connection is of no more use. Nothing is read after it is set, and
	// nothing that was read is valid.
	broken error
	// wrongServer is true once the server has refused a command that another one may take.
	wrongServer bool
	left        int // how many bytes of memory the replies to the request may still take
	// These are of the last trailer. The next one mostly has the same.
	guard, replID, evicted string
	// lent is the memory of the last call's answers.
	lent []protocol.Answer
}

// lendAnswers returns n empty answers, which are valid until the next call. So renewals leave no
// garbage, which would double the memory of a process that holds many leases.
func (d *decoder) lendAnswers(n int) []protocol.Answer {
	clear(d.lent)
	d.lent = slices.Grow(d.lent[:0], n)[:n]
	return d.lent
}

// read reads the replies to r. An error means that the connection is of no more use.
func (d *decoder) read(r request) error {
	d.left = maxReply
	r.decode(d)
	return d.broken
}

func (d *decoder) check(err error) {
	if d.broken == nil {
		d.broken = err
	}
}

// value reads a reply of any form.
func (d *decoder) value() (reply any, err error) {
	if d.broken == nil {
		reply, d.broken = readValue(d.r, &d.left, 0)
	}
	if refusal, ok := reply.(serverError); ok {
		return nil, d.refused(refusal)
	}
	return reply, nil
}

func (d *decoder) refused(refusal serverError) error {
	d.wrongServer = d.wrongServer || isWrongServer(refusal)
	return refusal
}

// nextKind returns the first byte of the next reply, and leaves it there.
func (d *decoder) nextKind() byte {
	if d.broken != nil {
		return 0
	}
	first, err := d.r.Peek(1)
	if err != nil {
		d.broken = err
		return 0
	}
	return first[0]
}

// line reads the first line of a reply.
func (d *decoder) line() (kind byte, text []byte, err error) {
	if d.broken == nil {
		kind, text, d.broken = readLine(d.r)
	}
	if kind == '-' {
		err = d.refused(serverError(text))
	}
	return kind, text, err
}

// text reads a reply that is no array. The result is good until the next read, and is nil for
// the reply that means nothing.
func (d *decoder) text() ([]byte, error) {
	text, _, err := d.textUpTo(math.MaxInt)
	return text, err
}

// textUpTo is text, but skips a string of more than limit bytes without taking memory for it.
func (d *decoder) textUpTo(limit int) (text []byte, skipped bool, err error) {
	kind, text, err := d.line()
	switch {
	case err != nil || d.broken != nil:
		return nil, false, err
	case kind == '+' || kind == ':':
		return text, false, nil
	}
	n, err := strconv.Atoi(string(text))
	switch {
	case kind != '$' || err != nil || n < -1:
		d.broken = notRedisError(kind, text)
	case n > limit:
		_, d.broken = d.r.Discard(n + len("\r\n"))
		return nil, true, nil
	case n >= 0:
		text, d.broken = readBulk(d.r, n, &d.left)
		return text, false, nil
	}
	return nil, false, nil
}

func (d *decoder) number() (int64, error) {
	text, refusal := d.text()
	if refusal != nil {
		return 0, refusal
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		d.check(malformed(string(text)))
	}
	return n, nil
}

// array reads the head of an array that must have n entries.
func (d *decoder) array(n int) error {
	kind, text, refusal := d.line()
	got, _ := strconv.Atoi(string(text))
	expected := kind == '*' && got == n
	if refusal == nil && !expected {
		d.check(malformed(fmt.Sprintf("%c%s for %d entries", kind, text, n)))
	}
	return refusal
}

// answers reads the reply to one run of the script, in any of the forms that call.lua describes.
func (d *decoder) answers(answers []protocol.Answer, ops []protocol.Op) error {
	switch d.nextKind() {
	case ':':
		done, _ := d.number()
		d.check(decodeAllDone(answers, ops, done))
		return nil
	case '$':
		if len(ops) != 1 {
			d.check(malformed(fmt.Sprintf("one answer for %d operations", len(ops))))
		}
	default:
		if refusal := d.array(len(ops)); refusal != nil {
			return refusal
		}
	}
	for i := range ops {
		text, _ := d.text() // an error in its place has no text, which is malformed
		d.check(decodeAnswer(&answers[i], ops[i].Kind, text))
	}
	return nil
}

// trailer reads the replies to a trailer. It leaves out a part that is refused.
// It returns only a refusal that concerns the whole server.
func (d *decoder) trailer(t *protocol.Trailer, c *protocol.Call, splitInfo bool) error {
	var refusals [5]error
	refusals[0] = d.array(2)
	if refusals[0] == nil {
		seconds, first := d.number()
		micros, second := d.number()
		d.check(cmp.Or(first, second))
		t.Time = seconds*1e6 + micros
	}
	var text []byte
	text, refusals[1] = d.text()
	t.Guard = reuse(&d.guard, text)
	for i := range infoIdentity(c, splitInfo) {
		text, refusals[2+i] = d.text()
		if c.Evictions && i == 0 {
			t.Evicted = reuse(&d.evicted, evictedKeys(text))
		}
		if replID := masterReplID(text); replID != nil {
			t.Life = reuse(&d.replID, replID)
		}
	}
	if c.Durable {
		text, refusals[4] = d.text()
		if !aofEnabled(text) {
			t.Life = ""
		}
	}
	for _, refusal := range refusals {
		if concernsServer(refusal) {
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
