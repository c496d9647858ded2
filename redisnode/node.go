package redisnode

import (
	"context"
	"sync/atomic"

	"example.com/redlock/internal/redis/protocol"
)

// Conn is one connection to a server. It may be made and made again as
// needed. It must lead to one server only. Unlike Open, New does not check for several
// servers behind a Conn, and each of them would vote for itself.
//
// Deprecated: Only New takes a Conn. Use Open instead.
type Conn interface {
	// Do sends one command and returns the reply: nil, int64, string, or []any
	// of these. A server's error reply is an error whose text contains the
	// server's. An error that wraps ErrNotSent promises that nothing was
	// written.
	//
	// Do returns when ctx ends, whatever the server does; the command may be
	// carried out after that, but a ctx that has ended before sends nothing. Do
	// is safe for concurrent use, and commands begun one after the other reach
	// the server in that order as long as the connection lasts. Do never sends a
	// command twice.
	Do(ctx context.Context, args ...string) (any, error)
	// Listen subscribes to the channel, on a connection of its own, and returns when
	// ctx ends or that connection does. It calls ready when the server has confirmed
	// the subscription, then got for each message, in order; neither blocks. It does
	// not connect again, and notices within seconds that a server is silent.
	Listen(ctx context.Context, channel string, ready func(), got func(message string)) error
	// Close gives the connections up. Commands in flight fail.
	Close() error
}

// Node is a server as a node of a lock.
type Node struct {
	name  string
	conn  Conn
	relay relay // carries the calls if conn is not our own
	features
	lives lifeWatch
	// misplaced is why the server does not fit the URL, if the last hello has found that.
	misplaced atomic.Pointer[protocol.CallError]
	// slot or sentinels finds the server, unless that is at an address.
	slot      *slot
	sentinels *sentinels
}

// New returns the node that conn connects to. The name is for people and for
// the configuration that clients of the node share: host:port/db, lower case,
// without credentials. The Node closes conn.
//
// Deprecated: Use Open. Its Hooks can dial the server and supply credentials, and its connection
// needs fewer round trips. New continues to work.
func New(conn Conn, name string) *Node { return newNode(conn, name) }

func newNode(conn Conn, name string) *Node {
	n := &Node{name: name, conn: conn}
	n.relay.node = n
	return n
}

// Name is the address without credentials: host:port/db, or path/db. Behind Sentinel it is
// master/db, and in a cluster slot:number.
func (n *Node) Name() string { return n.name }

// HashTag is what follows the namespace in the keys of a node that is a slot of a Redis Cluster, such
// as "{543}". It is empty for any other node.
func (n *Node) HashTag() string {
	if n.slot == nil {
		return ""
	}
	return n.slot.tag
}

// keyspace returns k as it lies on the server.
func (n *Node) keyspace(k protocol.Keyspace) protocol.Keyspace {
	if n.slot == nil {
		return k
	}
	return n.slot.use(k)
}

func (n *Node) placement() protocol.Placement {
	switch {
	case n.slot != nil:
		return protocol.InCluster
	case n.sentinels != nil:
		return protocol.BehindSentinel
	}
	return protocol.AtAddress
}

var (
	waitersScript = newScript("constants", "waiters")
	leasesScript  = newScript("constants", "leases")
	recordsScript = newScript("constants", "records")
)

// Line lists who waits for a name.
func (n *Node) Line(ctx context.Context, l protocol.Line) (protocol.LineReply, error) {
	l.Keys = n.keyspace(l.Keys)
	return ask(ctx, n, waitersScript, encodeQueue(l), decodeQueue)
}

// ask runs a script and reads its reply. An error is a *protocol.CallError.
func ask[T any](ctx context.Context, n *Node, s *script, args []string, decode func(any) (T, error)) (T, error) {
	var none T
	reply, err := n.run(ctx, s, args)
	if err != nil {
		return none, n.explainMode(ctx, callError(err))
	}
	r, err := decode(reply)
	if err != nil {
		return none, &protocol.CallError{Sent: true, Err: err}
	}
	return r, nil
}

// Scan returns a page of the names of leases. It takes one command or, with plain
// keys, whose values show which are leases, two.
func (n *Node) Scan(ctx context.Context, s protocol.Scan) (protocol.ScanReply, error) {
	s.Keys = n.keyspace(s.Keys)
	if s.Kept {
		return ask(ctx, n, recordsScript, encodeRecords(s), decodeRecords)
	}
	reply, err := n.conn.Do(ctx, encodeScan(s)...)
	if err != nil {
		return protocol.ScanReply{}, n.explainMode(ctx, callError(err))
	}
	keys, next, err := decodeScan(reply)
	if err == nil && s.Keys.Plain && len(keys) > 0 {
		reply, err = n.run(ctx, leasesScript, encodeLeases(keys))
		if err != nil {
			return protocol.ScanReply{}, callError(err)
		}
		keys, err = decodeList(reply)
	}
	if err != nil {
		return protocol.ScanReply{}, &protocol.CallError{Sent: true, Err: err}
	}
	r := protocol.ScanReply{Next: next}
	for _, key := range keys {
		if name, ok := s.Keys.Name(key); ok {
			r.Names = append(r.Names, name)
		}
	}
	return r, nil
}

// Close closes the connection. Calls in flight fail.
func (n *Node) Close() error {
	if c, ours := n.conn.(*reconn); ours {
		defer c.target.dialer.endOvertime()
	}
	if n.sentinels != nil {
		defer n.sentinels.close()
	}
	n.relay.close()
	defer n.relay.worker.Wait()
	return n.conn.Close()
}
