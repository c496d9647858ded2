// Package memnode provides an in-memory node for tests, which follows the same rules as a Redis
// node. A test can freeze, disconnect or restart the node, and shift its clock. With [Client.On], a
// test can also count, fail, delay, hold or alter one client's requests. Package
// [example.com/redlock/locktest] opens a Locker on such nodes.
//
// The package also works inside a testing/synctest bubble, where waiting takes no real time.
package memnode

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// These errors are returned for calls that the node does not answer. Users of locktest see their texts.
var (
	// ErrDown means that the node is unreachable, like a server whose port refuses connections.
	ErrDown = errors.New("connection refused")
	// ErrReset means that the node went down or restarted before it answered.
	ErrReset = errors.New("connection reset")
	// ErrClosed means that the client has closed the node.
	ErrClosed = errors.New("disconnected")
)

// Node is an in-memory node. It is safe for concurrent use.
type Node struct {
	local
	name string

	mu      sync.Mutex // guards all below, and every request and connection
	conn    connection
	session *session
	model   *nodemodel.Node
	starts  int // of the process
	shift   time.Duration
	closed  bool

	frozen      bool          // see Freeze
	down        bool          // see Down
	dropReplies bool          // see DropReplies
	dropPushes  bool          // see DropPushes
	delay       time.Duration // see Delay
	replyDelay  time.Duration // see DelayReplies

	arriving   []*request // in the order in which they were sent
	unanswered map[*request]struct{}
	listeners  map[*listener]struct{}
}

// request is a call on its way to the node or waiting there.
type request struct {
	due  time.Time
	run  func()      // sets the caller's reply; called with the lock held
	conn *connection // nil if the caller waits
	// end gets the reason why there is no reply, or nil. It is called once, with the lock held.
	end     func(error)
	dropped bool // its reply was lost
}

// New returns an empty node. Nodes that are used together need different names, because each node
// derives its run_id from its name.
func New(name string) *Node {
	n := &Node{name: name, session: newSession(name), unanswered: map[*request]struct{}{}, listeners: map[*listener]struct{}{}}
	n.model = nodemodel.New(n.nextRunID())
	n.model.SetStart(n.now())
	return n
}

// nextRunID is as unique as a server's and the same in each run of a test.
func (n *Node) nextRunID() string {
	n.starts++
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %d", n.name, n.starts))
	return hex.EncodeToString(sum[:20])
}

// Name returns the name passed to [New].
func (n *Node) Name() string { return n.name }

// Hello introduces the client to the node.
func (n *Node) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	return ask(ctx, n, func(now int64) protocol.HelloReply {
		r := n.model.Hello(h, now)
		r.Connection = n.session
		return r
	})
}

// Call sends a call and waits for the reply.
func (n *Node) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	// The caller may be gone, and use c again, before this arrives.
	sent := *c
	sent.Ops = slices.Clone(c.Ops)
	return ask(ctx, n, func(now int64) *protocol.Reply {
		reply := n.model.Apply(&sent, now)
		return &reply
	})
}

// Watch reports how long clients have observed the node's quarantine, and may end the quarantine.
func (n *Node) Watch(ctx context.Context, w protocol.Watch) (protocol.WatchReply, error) {
	return ask(ctx, n, func(now int64) protocol.WatchReply { return n.model.Watch(w, now) })
}

// Tokens returns the largest token number that the node has issued.
func (n *Node) Tokens(ctx context.Context, t protocol.Tokens) (protocol.TokensReply, error) {
	return ask(ctx, n, func(now int64) protocol.TokensReply { return n.model.Tokens(t, now) })
}

// Configure changes the configuration stored on the node.
func (n *Node) Configure(ctx context.Context, c protocol.Configure) (protocol.ConfigureReply, error) {
	return ask(ctx, n, func(now int64) protocol.ConfigureReply { return n.model.Configure(c, now) })
}

// ask sends a request and waits for the reply that the model makes of it.
func ask[T any](ctx context.Context, n *Node, reply func(now int64) T) (T, error) {
	var r, none T
	if err := n.send(ctx, func() { r = reply(n.now()) }); err != nil {
		return none, err
	}
	return r, nil
}

// Scan returns one page of lock names.
func (n *Node) Scan(ctx context.Context, s protocol.Scan) (protocol.ScanReply, error) {
	return ask(ctx, n, func(now int64) protocol.ScanReply { return n.model.Scan(s, now) })
}

// Queue returns the queue of a lock.
func (n *Node) Queue(ctx context.Context, q protocol.Queue) (protocol.QueueReply, error) {
	return ask(ctx, n, func(now int64) protocol.QueueReply { return n.model.Queue(q, now) })
}

// Examine reports a healthy server. An in-memory node has no users, no keys other than its own, and
// no disk unless [Node.Durable] is set.
func (n *Node) Examine(ctx context.Context, _ protocol.Exam) (protocol.ExamReply, error) {
	return ask(ctx, n, func(int64) protocol.ExamReply {
		enabled := "0"
		if n.model.Logs() {
			enabled = "1"
		}
		return protocol.ExamReply{
			Info:   map[string]string{"aof_enabled": enabled, "master_replid2": "0", "total_net_repl_input_bytes": "0"},
			Config: map[string]string{"appendfsync": "always", "no-appendfsync-on-rewrite": "no", "save": ""},
		}
	})
}

// Close fails the calls in flight. The node still executes the calls that were already sent.
func (n *Node) Close() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.closed = true
	n.hangUp(ErrClosed)
	return nil
}

// send lets run happen at the node and waits for that.
func (n *Node) send(ctx context.Context, run func()) error {
	ended := make(chan error, 1)
	r := &request{run: run, end: func(err error) { ended <- err }}
	n.mu.Lock()
	err := n.enqueue(r, ctx.Err())
	n.mu.Unlock()
	if err != nil {
		return &protocol.CallError{Err: err}
	}
	select {
	case err = <-ended:
	case <-ctx.Done():
		n.mu.Lock()
		delete(n.unanswered, r)
		n.mu.Unlock()
		err = ctx.Err()
	}
	if err != nil {
		return &protocol.CallError{Sent: true, Err: err}
	}
	return nil
}

// enqueue puts r on its way, unless the node refuses it or the caller is gone.
func (n *Node) enqueue(r *request, gone error) error {
	switch {
	case n.closed:
		return ErrClosed
	case gone != nil:
		return gone
	case n.down:
		return ErrDown
	}
	r.due = time.Now().Add(n.delay)
	n.arriving = append(n.arriving, r)
	n.unanswered[r] = struct{}{}
	if n.delay > 0 {
		time.AfterFunc(n.delay, n.arrive)
	}
	n.serve()
	return nil
}

func (n *Node) arrive() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.serve()
}

// serve carries out the requests that have arrived, strictly in order: one connection.
func (n *Node) serve() {
	for !n.frozen && len(n.arriving) > 0 && !n.arriving[0].due.After(time.Now()) {
		r := n.arriving[0]
		n.arriving[0] = nil
		n.arriving = n.arriving[1:]
		r.run()
		n.publish()
		r.dropped = n.dropReplies
		if !r.dropped {
			n.afterReply(func() { n.answer(r, nil) })
		}
	}
}

// afterReply runs f, with the lock held, when a reply that leaves now has arrived.
func (n *Node) afterReply(f func()) {
	if n.replyDelay == 0 {
		f()
		return
	}
	time.AfterFunc(n.replyDelay, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		f()
	})
}

// answer ends the wait of the caller, who may have left.
func (n *Node) answer(r *request, err error) {
	if _, waiting := n.unanswered[r]; waiting {
		delete(n.unanswered, r)
		r.end(err)
	}
}

// hangUp ends all connections.
func (n *Node) hangUp(err error) {
	n.cutListeners(err)
	for r := range n.unanswered {
		n.answer(r, err)
	}
}

// now is the node's clock in microseconds since 1970.
func (n *Node) now() int64 { return time.Now().Add(n.shift).UnixMicro() }
