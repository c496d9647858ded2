package memnode

import (
	"time"

	"example.com/redlock/internal/redis/nodemodel"
)

// Freeze suspends the node. Calls still arrive, and wait until [Node.Thaw].
func (n *Node) Freeze() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.frozen = true
}

// Thaw resumes a frozen node. Like a real server reading its socket buffer, the node executes all
// calls that have arrived, even if their callers have given up.
func (n *Node) Thaw() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.frozen = false
	n.serve()
}

// Delay delays each later call by d on its way to the node. Calls keep their order.
func (n *Node) Delay(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.delay = d
}

// DelayReplies delays each later reply and published message by d on its way to the client.
func (n *Node) DelayReplies(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.replyDelay = d
}

// Down makes the node unreachable, as a network fault does, or reachable again if down is false. Going
// down discards the calls that the node has not executed, and fails all unanswered calls with [ErrReset].
// While it is down, new calls fail with [ErrDown].
//
// Down is not a restart: the node votes as soon as it is reachable, whereas a Redis server that was stopped
// normally comes back in quarantine, even with its data. To test that, also call [Node.Restart].
func (n *Node) Down(down bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.down = down
	if down {
		n.reset()
	}
}

// DropReplies makes the node execute calls without replying, so that callers wait until their
// context is done. Because Send has no context, its calls fail with [ErrReset] when dropping is
// turned off.
func (n *Node) DropReplies(drop bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropReplies = drop
	for r := range n.unanswered {
		if !drop && r.dropped && r.conn != nil {
			n.answer(r, ErrReset)
		}
	}
}

// DropPushes discards the messages that the node publishes, without the node noticing.
func (n *Node) DropPushes(drop bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dropPushes = drop
}

// CutListeners closes the connections of all subscriptions.
func (n *Node) CutListeners() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.cutListeners(ErrReset)
}

// Restart simulates a server restart. The node gets a new run_id, is no longer frozen, and retains
// its data only if keep is true. Unanswered calls fail with [ErrReset]. As with Redis, clients in the
// checked mode then quarantine the node, unless it is marked as durable and has kept its data.
func (n *Node) Restart(keep bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.reset()
	n.frozen = false
	n.model.Restart(n.nextRunID(), keep)
	n.model.SetStart(n.now())
}

func (n *Node) reset() {
	n.arriving = nil
	n.hangUp(ErrReset)
	n.session.end()
	n.session = newSession(n.name)
}

// Durable sets whether the node reports that it writes everything to disk before it answers.
func (n *Node) Durable(durable bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.model.SetLog(durable)
}

// MayEvict sets whether the node reports a memory limit and the policy volatile-lru.
func (n *Node) MayEvict(may bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.model.SetEviction(may)
}

// Evict deletes all keys that have a TTL and counts them as evicted, like a server that is short of
// memory.
func (n *Node) Evict() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.model.EvictExpiring(n.now())
}

// Promote simulates a node that was a replica for a while and has become a master again, with its
// current data.
func (n *Node) Promote() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.model.Promote(n.nextRunID())
}

// Snapshot returns a function that restores the node's current data. Like restoring a snapshot of a
// virtual machine, the function does not restart the server process.
func (n *Node) Snapshot() func() {
	n.mu.Lock()
	defer n.mu.Unlock()
	was := n.model.Clone()
	return func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.model.Restore(was)
	}
}

// Wipe deletes all data without a restart, as FLUSHALL does.
func (n *Node) Wipe() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.model.Flush()
	n.model.CountFlush()
}

// ShiftClock moves the node's clock by d, on top of earlier shifts. Keys
// expire at the time of day that was fixed when they were written.
func (n *Node) ShiftClock(d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.shift += d
	// As a server does within a tenth of a second: if the clock then goes back,
	// what had expired stays away.
	n.model.Sweep(n.now())
}

// Set stores a string, as another client of the server might. The key expires after ttl, or never
// if ttl is 0.
func (n *Node) Set(key, value string, ttl time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	v := nodemodel.Value{Text: value}
	if ttl > 0 {
		v.Expires = n.now()/1000 + ttl.Milliseconds()
	}
	n.model.Set(key, v)
}

// SetField stores a field of a hash, as another program would.
func (n *Node) SetField(key, field, value string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.model.SetField(key, field, value)
}

// Get returns a stored string and its remaining TTL, which is 0 if the key never expires.
func (n *Node) Get(key string) (value string, ttl time.Duration, ok bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	v, ok := n.model.Get(key, n.now())
	if v.Expires != 0 {
		ttl = time.Duration(v.Expires-n.now()/1000) * time.Millisecond
	}
	return v.Text, ttl, ok
}

// Keys returns all stored keys, of any type.
func (n *Node) Keys() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.model.Keys(n.now())
}

// Delete removes a key, as an operator might.
func (n *Node) Delete(key string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.model.Delete(key)
}
