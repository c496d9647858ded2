package redisnode

import (
	"bufio"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

const (
	// maxUnanswered bounds the requests in flight on one connection.
	maxUnanswered = 1 << 14
	// maxInlineBytes is how many unanswered bytes can be written without blocking. The socket buffers at
	// both ends hold more than this, even if the server reads nothing.
	maxInlineBytes = 16 << 10
)

var (
	errClosed = errors.New("closed")
	errBusy   = errors.New("too many commands are waiting for an answer")
)

// request is one or more commands that are sent together. It ends with one call of answered or fail. No
// lock is held during these calls, so they may send, but they must not block. After a stall, decode
// may run during or after fail.
type request interface {
	encode(*codec.Encoder)
	decode(*codec.Decoder)
	answered(*pipe)
	fail(error)
}

// readReplies reads the replies to r. An error means that the connection is unusable.
func readReplies(d *codec.Decoder, r request) error {
	d.ResetLimit()
	r.decode(d)
	return d.Err()
}

// pipe is a pipelined connection: it sends commands without waiting for earlier replies, and the replies
// arrive in the same order. Concurrent commands are combined into one write.
type pipe struct {
	conn *connection
	// in and its decoder belong to the goroutine that runs read, except while loan.taken is set.
	in      *bufio.Reader
	decoder *codec.Decoder
	// overdue, unless nil, is called once per silence when an answer is overdue, with the value of received.
	overdue func(received int64)
	// received counts the bytes from the server.
	received atomic.Int64

	mu      sync.Mutex // guards what follows
	err     error      // why the pipe has ended
	retired bool       // the pipe takes no new requests, and ends with the last answer
	stalled bool       // the pipe takes no new requests, and the pending ones have failed: see stall.go
	session *session
	encoder codec.Encoder // holds the bytes that are yet to be written
	spare   []byte        // the buffer for requests that come during a write
	writing bool          // a goroutine is writing, and will also write the bytes in encoder
	pending pendingQueue
	loan    loan
	silence silence
}

// pendingQueue holds the requests that wait for an answer, from queue[first] on.
type pendingQueue struct {
	queue    []pendingRequest
	first    int
	bytes    int   // their size on the wire
	answered int64 // how many have been answered
}

type pendingRequest struct {
	bytes    int
	request  request
	commands int // how many replies it gets; counted only while loan.taken is set, and 0 otherwise
}

func (r *pendingQueue) len() int { return len(r.queue) - r.first }

func (r *pendingQueue) push(o pendingRequest) {
	if r.first > len(r.queue)/2 { // reuse the space of answered requests
		r.queue = slices.Delete(r.queue, 0, r.first)
		r.first = 0
	}
	r.queue = append(r.queue, o)
	r.bytes += o.bytes
}

func (r *pendingQueue) pop() {
	r.bytes -= r.queue[r.first].bytes
	r.queue[r.first] = pendingRequest{}
	r.first++
	r.answered++
}

func (r *pendingQueue) all() []pendingRequest { return r.queue[r.first:] }

func newPipe(conn *connection) *pipe {
	return &pipe{conn: conn, session: newSession(), loan: loan{possible: interruptible(conn.Conn), ended: make(chan struct{}, 1)}}
}

// start sends the first requests in one write. It comes before read, which ends them.
func (p *pipe) start(requests []request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sendAll(requests...)
}

// sendAll sends requests in one write. p.mu is held.
func (p *pipe) sendAll(requests ...request) {
	for _, r := range requests {
		p.add(r)
	}
	if !p.writing {
		p.write(true)
	}
}

// send writes r immediately, and does not block if the server stops reading. If the pipe is retired or has
// stalled in session s, it does nothing and reports false, and r must use another connection.
func (p *pipe) send(s *session, r request) bool {
	p.mu.Lock()
	if p.retired || p.stalled || p.session != s {
		p.mu.Unlock()
		return false
	}
	p.sendAndUnlock(r)
	return true
}

// sendAfterPending builds a request from the requests in flight, and sends it directly after them.
func (p *pipe) sendAfterPending(build func(inFlight []pendingRequest) request) {
	p.mu.Lock()
	p.sendAndUnlock(build(p.pending.all()))
}

func (p *pipe) sendAndUnlock(r request) {
	err := p.refusal()
	if err == nil {
		p.sendAll(r)
	}
	p.mu.Unlock()
	if err != nil {
		r.fail(notSent(err))
	}
}

// retire ends the connection once all pending requests have been answered.
func (p *pipe) retire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.retired = true
	if p.pending.len() == 0 || p.stalled {
		p.fail(errWrongServer)
	}
}

// add queues r for the next write. p.mu is held.
func (p *pipe) add(r request) {
	before := len(p.encoder.Out)
	r.encode(&p.encoder)
	added := pendingRequest{bytes: len(p.encoder.Out) - before, request: r}
	switch {
	case p.loan.taken:
		added.commands = resp.Count(p.encoder.Out[before:])
	case p.loan.open: // no caller is going to read the reply
		p.loan.end()
	}
	p.pending.push(added)
	p.watch()
}

// refusal returns why the pipe takes no request now, or nil. p.mu is held.
func (p *pipe) refusal() error {
	switch {
	case p.err != nil:
		return p.err
	case p.stalled:
		return errNoAnswer
	case p.pending.len() >= maxUnanswered:
		return errBusy
	}
	return nil
}

// write writes until nothing is left to write. inline means that it runs in the goroutine of a
// sender, which must not block. It then hands over to another goroutine once more than
// maxInlineBytes are unanswered. p.mu is held, except during each write.
func (p *pipe) write(inline bool) {
	p.writing = true
	for len(p.encoder.Out) > 0 && p.err == nil {
		if inline && p.pending.bytes > maxInlineBytes {
			go func() {
				p.mu.Lock()
				defer p.mu.Unlock()
				p.write(false)
			}()
			return
		}
		out := p.encoder.Out
		p.encoder.Out = p.spare[:0]
		p.mu.Unlock()
		_, err := p.conn.Write(out)
		p.mu.Lock()
		p.spare = out
		if err != nil {
			p.fail(err)
		}
	}
	p.writing = false
}

// read delivers replies until the connection ends, and returns the reason.
func (p *pipe) read(r io.Reader) error {
	// Only a pipe gets the large buffer, and only while it reads. Most other connections send one request.
	p.in = bufio.NewReaderSize(countingReader{r, &p.received}, resp.BufferSize)
	p.decoder = codec.NewDecoder(p.in)
	var err error
	for err == nil {
		err = p.readNext()
		if err == nil {
			err = p.lend()
		}
	}
	p.in, p.decoder = nil, nil // the pipe may outlive its connection for long, and the buffer is large
	p.mu.Lock()
	p.fail(err)
	left, err := p.pending.all(), p.err
	if p.stalled {
		left = nil
	}
	p.pending = pendingQueue{}
	p.mu.Unlock()
	for _, o := range left {
		o.request.fail(err)
	}
	return err
}

// readNext ends the oldest request. It stays pending until its last reply, because a server may
// fall silent halfway.
func (p *pipe) readNext() error {
	d := p.decoder
	if _, err := p.in.Peek(1); err != nil {
		return err
	}
	p.mu.Lock()
	if p.pending.len() == 0 {
		p.mu.Unlock()
		return errors.New("the server sent an unexpected reply")
	}
	r := p.pending.all()[0].request
	p.mu.Unlock()
	if err := readReplies(d, r); err != nil {
		return err
	}
	p.mu.Lock()
	p.pending.pop()
	// After MOVED, READONLY or CLUSTERDOWN, another server may be the master. The pipe then ends once its
	// outstanding replies have arrived, so that the node reconnects. ASK and TRYAGAIN do not end it.
	p.retired = p.retired || d.SawWrongServer()
	retired, late := p.retired, p.stalled
	p.resumeIfDrained()
	p.mu.Unlock()
	if !late {
		r.answered(p)
	}
	if retired {
		p.retire()
	}
	return nil
}

// end ends the connection, because of err. The pending requests fail.
func (p *pipe) end(err error) {
	p.mu.Lock()
	p.fail(err)
	p.mu.Unlock()
}

// fail records why the connection is unusable, and closes it, which makes read fail the pending
// requests. p.mu is held.
func (p *pipe) fail(err error) {
	if p.err == nil {
		p.err = err
		_ = p.conn.Close()
		p.loan.end()
	}
}

// wasReset reports whether the other end, or something in between, has ended the connection. A load
// balancer that has forgotten an idle connection does that at its next use.
func (p *pipe) wasReset() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, byNetwork := errors.AsType[*net.OpError](p.err)
	return byNetwork || errors.Is(p.err, io.EOF) || errors.Is(p.err, io.ErrUnexpectedEOF)
}
