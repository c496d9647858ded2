package zookeeper

import (
	"encoding/binary"
	"slices"
)

// pipelined is a request whose caller waits only until it has been sent. A server answers a session's requests in
// order, but the client has only blocking calls, so the link has to tell when the next request may follow.
type pipelined struct {
	op   uint32
	path string
	// matches counts the requests with that operation and path, and link.mu guards it. The first closes sent.
	matches int
	sent    chan struct{}
	// err is set when done is closed.
	done chan struct{}
	err  error
}

// pipeline runs request in the background, and returns once it has ended or the link has sent op for path. The
// caller must call wait.
func (l *link) pipeline(op uint32, path string, request func() error) *pipelined {
	p := &pipelined{op: op, path: path, sent: make(chan struct{}), done: make(chan struct{})}
	l.mu.Lock()
	l.pipelined = append(l.pipelined, p)
	l.mu.Unlock()
	go func() {
		defer close(p.done)
		p.err = request()
		l.mu.Lock()
		defer l.mu.Unlock()
		l.pipelined = slices.DeleteFunc(l.pipelined, func(other *pipelined) bool { return other == p })
	}()
	select {
	case <-p.sent:
	case <-p.done:
	}
	return p
}

// recordSent tells the pipelined requests that match packet that it is being sent. mu is held.
func (l *link) recordSent(packet []byte) {
	for _, p := range l.pipelined {
		if binary.BigEndian.Uint32(packet[8:]) != p.op {
			continue
		}
		length := binary.BigEndian.Uint32(packet[pathInRequest-4:])
		if string(packet[pathInRequest:][:length]) != p.path {
			continue
		}
		p.matches++
		if p.matches == 1 {
			close(p.sent)
		}
	}
}

// wait returns the result of the request.
func (p *pipelined) wait() error {
	<-p.done
	return p.err
}

// mayBeOvertaken reports whether another caller has sent the same request, so that pipeline may have returned too
// early. It must be called after wait.
func (p *pipelined) mayBeOvertaken() bool { return p.matches > 1 }
