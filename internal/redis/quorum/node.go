package quorum

import (
	"context"

	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

// Node is one voter. Package redisnode implements it for real servers, and package memnode in
// memory.
type Node interface {
	// The embedded interface has Name, and the requests that block until the node answers.
	membership.Node
	// Send writes a call without waiting for the node. While the connection lasts, calls reach the
	// server in the order in which they were sent.
	//
	// done is called exactly once, from any goroutine, possibly before Send returns and no later
	// than Close. It must not block, but may call Send. Any error is a *protocol.CallError. Neither
	// side may modify c until done has received a reply, and the node must not read c afterwards.
	Send(c *protocol.Call, done func(*protocol.Reply, error))
	// Listen subscribes to the wake-up messages for client, on a separate connection. It calls
	// ready once the node has confirmed the subscription, and then calls got for each message, in
	// order. It returns when ctx is done or the connection ends.
	Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error
	// ExpectReply announces a Send whose reply the caller will wait for. The caller then calls read, which may
	// receive that reply, and returns within a few milliseconds.
	ExpectReply() (read func())
	// CanCheckAddress reports whether the node has a connection that CheckAddress can compare with a new one. It does
	// not block.
	CanCheckAddress() bool
	// CheckAddress makes a new connection, and ends the others if the address has moved to another server.
	CheckAddress(ctx context.Context) (moved bool, err error)
	// HashTag returns the tag in the keys of a Redis Cluster's node. It is empty for any other node.
	HashTag() string
	// Close closes the connection. Calls in flight fail.
	Close() error
}

// inCluster reports whether a node is a slot of a Redis Cluster.
func inCluster(n Node) bool { return n.HashTag() != "" }

// checkNodes returns an error if the nodes cannot be used together, or with c.
func checkNodes(nodes []Node, c Config) error {
	const clusterSlots = 3 // a Redis Cluster is used as this many nodes
	seen := make(map[string]bool)
	for _, n := range nodes {
		switch {
		case inCluster(n) && len(nodes) > clusterSlots:
			return lockerr.BadOption("a Redis Cluster counts as three nodes: give one URL with all its hosts, and no other URL")
		case inCluster(n) && c.PlainKeys:
			return lockerr.BadOption("plain keys cannot be used in a Redis Cluster, because each key would be in a different hash slot")
		case seen[n.Name()]:
			return lockerr.BadOption("node %s is given twice", n.Name())
		}
		seen[n.Name()] = true
	}
	return nil
}
