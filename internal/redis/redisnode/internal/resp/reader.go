package resp

import (
	"bufio"
	"fmt"
	"math"
	"strconv"
)

// BufferSize is the size of buffer that a busy connection needs for replies that arrive together.
const BufferSize = 64 << 10

// Reader reads replies piece by piece, and avoids copying them where it can. Its reading methods return
// only the server's error replies, each as an [Error]. Any other failure stops the Reader, so check
// [Reader.Err] before using what was read.
type Reader struct {
	in          *bufio.Reader
	broken      error // see Err
	wrongServer bool
	left        int // how many more bytes of memory the replies may take
}

// NewReader returns a Reader that reads from in.
func NewReader(in *bufio.Reader) *Reader { return &Reader{in: in, left: maxReply} }

// ResetLimit begins the replies to another request, which share one limit on memory.
func (r *Reader) ResetLimit() { r.left = maxReply }

// Err returns why the connection is unusable, or nil.
func (r *Reader) Err() error { return r.broken }

// SawWrongServer reports whether [Error.WrongServer] was true of any reply so far.
func (r *Reader) SawWrongServer() bool { return r.wrongServer }

// Fail records err as the result of [Reader.Err], unless err is nil or there is an earlier error.
func (r *Reader) Fail(err error) {
	if r.broken == nil {
		r.broken = err
	}
}

// Value reads a reply of any form.
func (r *Reader) Value() (reply any, err error) {
	if r.broken == nil {
		reply, r.broken = readValue(r.in, &r.left, 0)
	}
	if refusal, ok := reply.(Error); ok {
		return nil, r.refused(refusal)
	}
	return reply, nil
}

func (r *Reader) refused(refusal Error) error {
	r.wrongServer = r.wrongServer || refusal.WrongServer()
	return refusal
}

// NextKind returns the first byte of the next reply, and leaves it there.
func (r *Reader) NextKind() byte {
	if r.broken != nil {
		return 0
	}
	first, err := r.in.Peek(1)
	if err != nil {
		r.broken = err
		return 0
	}
	return first[0]
}

// line reads the first line of a reply.
func (r *Reader) line() (kind byte, text []byte, err error) {
	if r.broken == nil {
		kind, text, r.broken = readLine(r.in)
	}
	if kind == '-' {
		err = r.refused(Error(text))
	}
	return kind, text, err
}

// Text reads any reply except an array. The result is valid until the next read, and is nil for a null reply.
func (r *Reader) Text() ([]byte, error) {
	text, _, err := r.TextUpTo(math.MaxInt)
	return text, err
}

// TextUpTo is like Text, but skips a string of more than limit bytes without allocating memory for it.
func (r *Reader) TextUpTo(limit int) (text []byte, skipped bool, err error) {
	kind, text, err := r.line()
	switch {
	case err != nil || r.broken != nil:
		return nil, false, err
	case kind == '+' || kind == ':':
		return text, false, nil
	}
	n, err := strconv.Atoi(string(text))
	switch {
	case kind != '$' || err != nil || n < -1:
		r.broken = notRedisError(kind, text)
	case n > limit:
		_, r.broken = r.in.Discard(n + len("\r\n"))
		return nil, true, nil
	case n >= 0:
		text, r.broken = readBulk(r.in, n, &r.left)
		return text, false, nil
	}
	return nil, false, nil
}

// Int reads an integer, or a string that contains one.
func (r *Reader) Int() (int64, error) {
	text, refusal := r.Text()
	if refusal != nil {
		return 0, refusal
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		r.Fail(Malformed(string(text)))
	}
	return n, nil
}

// Array reads the head of an array that must have n entries.
func (r *Reader) Array(n int) error {
	kind, text, refusal := r.line()
	got, _ := strconv.Atoi(string(text))
	expected := kind == '*' && got == n
	if refusal == nil && !expected {
		r.Fail(Malformed(fmt.Sprintf("%c%s for %d entries", kind, text, n)))
	}
	return refusal
}
