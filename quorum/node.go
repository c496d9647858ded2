package quorum

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// Node is one master: redisnode has the real one, memnode one in memory. The
// operations it carries out are the project's own protocol, which is not open
// to other implementations.
type Node interface {
	// The embedded interface has Name, and the requests that block until the node answers.
	membership.Node
	// Send writes a call, and does not wait for the node. Calls reach the server in the order
	// in which they were sent, while its connection lasts. done is called once, from any
	// goroutine, perhaps before Send returns; if the node never answers, at Close at the latest.
	// done must not block, but may call Send. An error is a *protocol.CallError. c is not
	// changed, by either side, until done has got a reply. The node must not read it after that.
	Send(c *protocol.Call, done func(*protocol.Reply, error))
	// Listen subscribes to the wakes of client, on a
	// connection of its own. It calls ready once the node has acknowledged that, and
	// got for each wake, in order. It returns when ctx or the connection ends.
	Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error
	// Close closes the connection. Calls in flight fail.
	Close() error
}

// inCluster reports whether a node is a slot of a Redis Cluster.
func inCluster(n Node) bool {
	slot, ok := n.(interface{ HashTag() string })
	return ok && slot.HashTag() != ""
}

// checkNodes returns an error if the nodes cannot be used together, or with c.
func checkNodes(nodes []Node, c Config) error {
	const clusterSlots = 3 // a Redis Cluster is used as this many nodes
	seen := make(map[string]bool)
	for _, n := range nodes {
		switch {
		case inCluster(n) && len(nodes) > clusterSlots:
			return backend.BadOption("a Redis Cluster counts as three nodes: give one URL with all its hosts, and no other URL")
		case inCluster(n) && c.PlainKeys:
			return backend.BadOption("plain keys cannot be used in a Redis Cluster, because each key would be in a different hash slot")
		case seen[n.Name()]:
			return backend.BadOption("node %s is given twice", n.Name())
		}
		seen[n.Name()] = true
	}
	return nil
}
