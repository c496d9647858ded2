package locktest

import "time"

// Node is an in-memory Redis server of a [Service]. Its methods inject faults, and any goroutine may
// call them. Only this package implements Node, and later versions may add methods.
type Node interface {
	// Name returns the name under which errors and events mention the node, such as "node1".
	Name() string

	// Down makes the node unreachable, as a network fault does, or reachable again if down is false.
	// The node keeps its data, and votes as soon as it is back.
	Down(down bool)
	// Delay delays each later request by d on its way to the node.
	Delay(d time.Duration)
	// DelayReplies delays each later reply and wake-up by d on its way to the client.
	DelayReplies(d time.Duration)
	// DropReplies makes the node execute requests without replying, until it is called with false.
	DropReplies(drop bool)
	// DropPushes discards the messages that wake waiting clients, until it is called with false.
	DropPushes(drop bool)
	// CutListeners closes the connections on which clients wait for those messages.
	CutListeners()
	// Freeze suspends the node. Requests still arrive, and wait until Thaw.
	Freeze()
	// Thaw resumes a frozen node, which executes all requests that have arrived, even if their callers
	// have given up.
	Thaw()

	// Restart restarts the node, which retains its data only if keep is true. As with Redis, clients in
	// the checked mode then quarantine the node, unless it is marked as durable and has kept its data.
	Restart(keep bool)
	// Durable sets whether the node reports that it writes everything to disk before it answers, which
	// redlock.InitOptions.Durable requires.
	Durable(durable bool)
	// Promote simulates a failover to a replica that has all the node's data.
	Promote()
	// Wipe deletes all data without a restart, as FLUSHALL does.
	Wipe()
	// Evict deletes all keys that have a TTL, like a server that is short of memory.
	Evict()
	// MayEvict sets whether the node reports a memory limit and the policy volatile-lru.
	MayEvict(may bool)
	// Snapshot returns a function that restores the node's current data without a restart, like
	// restoring a snapshot of a virtual machine.
	Snapshot() (restore func())
	// ShiftClock moves the node's clock by d, on top of earlier shifts.
	ShiftClock(d time.Duration)

	// Keys returns all stored keys.
	Keys() []string
	// Get returns a stored string and its remaining TTL, which is 0 if the key never expires.
	Get(key string) (value string, ttl time.Duration, ok bool)
	// Set stores a string, as another client of the server might. The key expires after ttl, or never if
	// ttl is 0.
	Set(key, value string, ttl time.Duration)
	// Delete removes a key, as an operator might.
	Delete(key string)
}
