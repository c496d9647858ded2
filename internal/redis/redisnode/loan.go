package redisnode

import (
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"

	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// Replies are normally read by the pipe's own goroutine, the reader, which then wakes their
// callers. For a lone caller on a near server, that wake is a large part of the cost of a lock. So
// while calls follow each other closely and do not overlap, the reader lends them the connection,
// and each caller reads its own reply.
//
// A caller handles only the simple case, in which its reply arrives soon and in one piece. In every
// other case the reader takes the connection back, and finds the reply untouched.

const (
	// loanTerm is how long a loan lasts after the start of its last call. It bounds how late a caller
	// that is reading notices a cancellation or a timeout, and how late the reader notices that the
	// server has closed an idle connection. Each term costs one wake of the reader.
	loanTerm = 5 * time.Millisecond
	// callsBeforeLoan is how many lone calls in a row begin a loan. An unused loan costs a wake.
	callsBeforeLoan = 4
)

// loan says who reads the connection. pipe.mu guards it.
type loan struct {
	// possible is set if a read of the connection can be interrupted.
	possible bool
	// open is set while the reader stands by, and a caller may take its place.
	open bool
	// taken is set while a caller is in the reader's place. That caller owns pipe.in and pipe.decoder.
	taken bool
	// ended wakes the reader after open, or later taken, has been cleared.
	ended chan struct{}

	loneCalls    int       // how many calls in a row had the connection to themselves
	expires      time.Time // loanTerm after the start of the last call that found the connection idle
	nextAnswered int64     // what pending.answered is after that call, unless there were other requests
}

// interruptible reports whether a deadline is known to end a read of conn without harming conn.
// That need not be so for a tunnel that Options.Dial returns.
func interruptible(conn net.Conn) bool {
	switch conn := conn.(type) {
	case *net.TCPConn, *net.UnixConn:
		return true
	case *tls.Conn:
		return interruptible(conn.NetConn())
	}
	return false
}

// ExpectReply announces that the calling goroutine is about to Send, and then to wait for the reply.
// It is meant for package quorum. Call read exactly once, straight after Send, even if nothing was
// sent after all. read may receive the reply and run Send's callback, which is faster than being
// woken by another goroutine. It returns within a few milliseconds, with or without the reply.
func (n *Node) ExpectReply() (read func()) {
	if p := n.conn.lastPipe(); p != nil && p.borrow() {
		return p.readAndGiveBack
	}
	return func() {}
}

// borrow counts the start of a call, and reports whether its caller has taken the reader's place.
func (p *pipe) borrow() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := &p.loan
	if !l.possible || l.taken || p.pending.len() > 0 {
		l.end()
		return false
	}
	now := time.Now()
	if p.pending.answered == l.nextAnswered && now.Before(l.expires) {
		l.loneCalls = min(l.loneCalls+1, callsBeforeLoan)
	} else {
		l.end()
	}
	l.expires = now.Add(loanTerm)
	l.nextAnswered = p.pending.answered + 1
	l.taken = l.open
	return l.taken
}

// readAndGiveBack follows a successful borrow. It ends the oldest request, if it can, and calls the
// reader back if anything is left to read.
func (p *pipe) readAndGiveBack() {
	err := p.readIfComplete()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.fail(err)
	}
	p.loan.taken = false
	switch {
	case !p.loan.open:
		p.loan.wakeReader()
	case p.pending.len() > 0 || p.in.Buffered() > 0:
		p.loan.end()
	}
}

// readIfComplete waits for the first bytes from the server, and ends the oldest request if they
// contain all its replies. Otherwise it consumes nothing, because the decoder cannot stop halfway.
func (p *pipe) readIfComplete() error {
	commands := p.oldestCommands()
	if commands == 0 {
		return nil
	}
	r := p.in
	if _, err := r.Peek(1); err != nil {
		if errors.Is(err, os.ErrDeadlineExceeded) { // set by takeBack
			return nil
		}
		return err
	}
	if arrived, _ := r.Peek(r.Buffered()); resp.Count(arrived) < commands {
		return nil
	}
	return p.readNext()
}

// oldestCommands returns pendingRequest.commands of the oldest request, or 0 if none is pending.
func (p *pipe) oldestCommands() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pending.len() == 0 {
		return 0
	}
	return p.pending.all()[0].commands
}

// lend makes the reader stand by for as long as lone calls follow each other. It returns an error
// if the pipe has ended meanwhile.
func (p *pipe) lend() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	l := &p.loan
	idle := p.err == nil && p.pending.len() == 0 && p.in.Buffered() == 0
	if !idle || l.loneCalls < callsBeforeLoan {
		return nil
	}
	l.open = true
	// Callers move l.expires, but not the timer: setting a timer would wake a thread, too.
	for l.open && time.Now().Before(l.expires) {
		p.standBy(time.After(time.Until(l.expires)))
	}
	l.end()
	if l.taken {
		p.takeBack()
	}
	return p.err
}

// takeBack interrupts the caller that is in the reader's place, and waits until it has left.
// Setting a deadline fails only on a closed connection, where the read ends anyway. p.mu is held.
func (p *pipe) takeBack() {
	_ = p.conn.SetReadDeadline(time.Unix(1, 0))
	for p.loan.taken {
		p.standBy(nil)
	}
	_ = p.conn.SetReadDeadline(time.Time{})
}

// standBy waits for wakeReader or for timeout. p.mu is held, except during the wait.
func (p *pipe) standBy(timeout <-chan time.Time) {
	p.mu.Unlock()
	defer p.mu.Lock()
	select {
	case <-p.loan.ended:
	case <-timeout:
	}
}

// end calls the reader back if it stands by. The next loan needs a new series of lone calls.
func (l *loan) end() {
	l.loneCalls = 0
	if l.open {
		l.open = false
		l.wakeReader()
	}
}

func (l *loan) wakeReader() {
	select {
	case l.ended <- struct{}{}:
	default: // a wake is pending already
	}
}
