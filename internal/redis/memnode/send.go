package memnode

import "example.com/redlock/internal/redis/protocol"

// connection delivers the outcomes of Send in order. Node.mu guards it.
type connection struct {
	pending    []*outcome // in the order of sending
	delivering bool       // a goroutine runs deliver
	err        error      // why it takes no more calls
}

// outcome is the result of one Send.
type outcome struct {
	done  func(*protocol.Reply, error)
	known bool
	reply *protocol.Reply
	err   error
}

// Send writes a call without waiting for the node. done is called once, in the order of sending,
// from a goroutine that holds none of the node's mutexes.
func (n *Node) Send(c *protocol.Call, done func(*protocol.Reply, error)) { n.sendOn(&n.conn, c, done) }

func (n *Node) sendOn(conn *connection, c *protocol.Call, done func(*protocol.Reply, error)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	o := &outcome{done: done}
	conn.pending = append(conn.pending, o)
	var reply protocol.Reply
	end := func(err error, sent bool) {
		o.known = true
		if err == nil {
			o.reply = &reply
		} else {
			o.err = &protocol.CallError{Sent: sent, Err: err}
		}
		if !conn.delivering {
			conn.delivering = true
			go n.deliver(conn)
		}
	}
	r := &request{conn: conn, run: func() { reply = n.model.Apply(c, n.now()) }, end: func(err error) { end(err, true) }}
	gone := conn.err
	if gone == nil && c.Connection != nil && c.Connection != n.session {
		gone = ErrReset
	}
	if err := n.enqueue(r, gone); err != nil {
		end(err, false)
	}
}

// deliver hands outcomes to their callers until it comes to one that is not known yet.
func (n *Node) deliver(conn *connection) {
	for {
		o := n.next(conn)
		if o == nil {
			return
		}
		o.done(o.reply, o.err)
	}
}

// next takes the first outcome if that is known. Otherwise the delivery ends.
func (n *Node) next(conn *connection) *outcome {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(conn.pending) == 0 || !conn.pending[0].known {
		conn.delivering = false
		return nil
	}
	o := conn.pending[0]
	conn.pending[0] = nil
	conn.pending = conn.pending[1:]
	return o
}

// closeConnection fails the unanswered calls of conn, and all further ones.
func (n *Node) closeConnection(conn *connection) {
	n.mu.Lock()
	defer n.mu.Unlock()
	conn.err = ErrClosed
	for r := range n.unanswered {
		if r.conn == conn {
			n.answer(r, ErrClosed)
		}
	}
}
