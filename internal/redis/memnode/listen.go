package memnode

import (
	"context"

	"example.com/redlock/internal/redis/protocol"
)

// listener is a connection over which a client hears of its waiters.
type listener struct {
	client   string
	inFlight []protocol.Wake // published, and not yet arrived
	heard    []protocol.Wake // arrived, and not yet delivered
	wake     chan struct{}   // holds a signal if heard is not empty
	over     chan struct{}   // closed when the connection ends
	err      error           // why it did
}

// Listen subscribes to the node's wake-up messages for client. It calls ready once the subscription
// is active, and then calls got for each message, in order. It returns the reason when ctx is done
// or the connection ends, for example after [Node.CutListeners].
func (n *Node) Listen(ctx context.Context, _ protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error {
	l := &listener{client: client, wake: make(chan struct{}, 1), over: make(chan struct{})}
	defer n.hangUpListener(l)
	err := n.send(ctx, func() {
		if ctx.Err() == nil { // else nobody would end it
			n.listeners[l] = struct{}{}
			n.model.Listen(client, true)
		}
	})
	if err != nil {
		return err
	}
	ready()
	for {
		select {
		case <-l.wake:
			for _, p := range n.take(l) {
				got(p)
			}
		case <-l.over:
			return &protocol.CallError{Sent: true, Err: l.err}
		case <-ctx.Done():
			return &protocol.CallError{Sent: true, Err: ctx.Err()}
		}
	}
}

// take returns the wakes that have arrived and are not yet delivered.
func (n *Node) take(l *listener) []protocol.Wake {
	n.mu.Lock()
	defer n.mu.Unlock()
	heard := l.heard
	l.heard = nil
	return heard
}

// hearNext lets the oldest wake in flight arrive: one connection keeps the order.
func (l *listener) hearNext() {
	l.heard = append(l.heard, l.inFlight[0])
	l.inFlight = l.inFlight[1:]
	select {
	case l.wake <- struct{}{}:
	default: // it has been woken already
	}
}

// publish sends the model's new wakes to their listeners.
func (n *Node) publish() {
	for _, p := range n.model.TakeWakes() {
		for l := range n.listeners {
			if l.client != p.Client || n.dropPushes {
				continue
			}
			l.inFlight = append(l.inFlight, p)
			n.afterReply(l.hearNext)
		}
	}
}

func (n *Node) cutListeners(err error) {
	for l := range n.listeners {
		l.err = err
		close(l.over)
		n.forget(l)
	}
}

func (n *Node) hangUpListener(l *listener) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forget(l)
}

// forget lets the node know that the listener is gone.
func (n *Node) forget(l *listener) {
	delete(n.listeners, l)
	for other := range n.listeners {
		if other.client == l.client {
			return
		}
	}
	n.model.Listen(l.client, false)
}
