package redisnode

import (
	"context"
	"sync/atomic"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
)

// Node is a Redis server, or a hash slot of a Redis Cluster, that votes on locks.
//
// Package quorum calls its methods.
type Node struct {
	name string
	conn *reconn
	features
	replIDs replIDCheck
	// wrongMode is set if the last hello found that the server's mode does not match the URL.
	wrongMode atomic.Pointer[protocol.CallError]
	// Either slot or sentinels finds the server. Both are nil for a server at a fixed address.
	slot      *slot
	sentinels *sentinels
	// closed, unless nil, is the last step of Close.
	closed func()
}

func newNode(conn *reconn, name string) *Node { return &Node{name: name, conn: conn} }

// Name returns the node's address without credentials, as host:port/db or path/db. The form is
// master/db behind Sentinel, and slot:number in a Redis Cluster.
func (n *Node) Name() string { return n.name }

// HashTag returns the tag, such as "{543}", that follows the namespace in the keys of a Redis
// Cluster node. It is empty for any other node.
func (n *Node) HashTag() string {
	if n.slot == nil {
		return ""
	}
	return n.slot.tag
}

// keyspace returns k as it is stored on the server, which in a cluster includes the hash tag.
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

// Queue returns the queue of a lock.
func (n *Node) Queue(ctx context.Context, q protocol.Queue) (protocol.QueueReply, error) {
	q.Keys = n.keyspace(q.Keys)
	if q.Peek != nil {
		return runQuery(ctx, n, codec.ReadSemaphore(q, n.merges(q.Keys)))
	}
	return runQuery(ctx, n, codec.ReadQueue(q))
}

// Scan returns one page of lock names. It needs one command, or two with plain keys, because only
// the values show which plain keys are leases.
func (n *Node) Scan(ctx context.Context, s protocol.Scan) (protocol.ScanReply, error) {
	s.Keys = n.keyspace(s.Keys)
	if s.Kept {
		return runQuery(ctx, n, codec.ReadMinHolds(s))
	}
	reply, err := n.conn.doAt(ctx, s.Keys.Guard(), codec.EncodeScan(s, s.Keys.Plain)...)
	if err != nil && rediserr.IsUnknownOption(err.Error()) { // Redis 5 cannot scan by type
		reply, err = n.conn.doAt(ctx, s.Keys.Guard(), codec.EncodeScan(s, false)...)
	}
	if err != nil {
		return protocol.ScanReply{}, n.explainMode(ctx, callError(err))
	}
	keys, next, err := codec.DecodeScan(reply)
	if err == nil && s.Keys.Plain && len(keys) > 0 {
		filter := codec.FilterLeases(keys)
		reply, err = n.runScript(ctx, filter.Eval)
		if err != nil {
			return protocol.ScanReply{}, callError(err)
		}
		keys, err = filter.Decode(reply)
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
	if n.closed != nil {
		defer n.closed()
	}
	defer n.conn.target.dialer.cancelOverdue()
	if n.sentinels != nil {
		defer n.sentinels.close()
	}
	return n.conn.Close()
}
