package nodemodel

import (
	"strconv"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
)

// process is what a server says of itself, whatever data it has.
type process struct {
	runID string
	// replID2 is, as Redis has it, of the master that the process replaced.
	replID2 string
	// replID changes at each start and each promotion, and when the replication
	// backlog is freed, which clears replID2.
	replID string
	// received is how many bytes the process was sent as a replica.
	received int64
	// logs is true if the process writes a log, from which it comes back.
	logs bool
	// switched is true if logs has changed since the start.
	switched bool
	// evicts is true if the process may delete keys to make room.
	evicts bool
	// evicted is how many keys it has deleted so.
	evicted int64
	// term is that in which sentinels name it, if they do.
	term string
}

// describe returns the fields that INFO would have.
func (p process) describe() guard.Process {
	return guard.Process{
		RunID: p.runID, ReplID: p.replID, ReplID2: p.replID2, Received: strconv.FormatInt(max(p.received, 0), 10), LacksReplInfo: p.received < 0,
		Logs: p.logs, Rewrote: p.switched,
		Version: "7.0.0", Role: "master", Mode: "standalone", Memory: p.memory(), Term: p.term,
	}
}

func (p process) memory() protocol.Memory {
	m := protocol.Memory{Policy: protocol.NoEviction, Evicted: strconv.FormatInt(p.evicted, 10)}
	if p.evicts {
		m.Limit = 1 << 30
		m.Policy = "volatile-lru"
	}
	return m
}

// NextTerm makes sentinels name the server: for the first time, or after another master.
func (n *Node) NextTerm() { n.process.term += "0" }

// SetEviction says whether the server may evict keys. The setting outlasts a restart.
func (n *Node) SetEviction(on bool) { n.process.evicts = on }

// Evict deletes a key to make room, and counts that. The key may be an application's, which
// the model does not have.
func (n *Node) Evict(key string) {
	n.Delete(key)
	n.process.evicted++
}

// EvictExpiring evicts all keys that have an end, and one of an application.
func (n *Node) EvictExpiring(now int64) {
	n.process.evicted++
	for _, key := range n.Keys(now) {
		if n.left(key, now) >= 0 {
			n.Evict(key)
		}
	}
}

// RunID is the random id of the process.
func (n *Node) RunID() string { return n.process.runID }

// Incarnation is master_replid, which guards name.
func (n *Node) Incarnation() string { return n.process.replID }

// Restart puts a new process in the place of the old one. With keep it finds
// the data of the old one.
func (n *Node) Restart(runID string, keep bool) {
	n.process = process{runID: runID, replID: runID, logs: n.process.logs, evicts: n.process.evicts, term: n.process.term}
	clear(n.listening) // their connections ended with it
	if !keep {
		n.Flush()
	}
}

// Promote makes the process a master again, after a time as a replica. replID2
// names what it replaced.
func (n *Node) Promote(replID2 string) {
	n.process.replID2 = replID2
	n.process.received++
	n.process.replID += "+"
}

// FreeBacklog frees the replication backlog, as a server does that has had no replica for a while.
func (n *Node) FreeBacklog() {
	n.process.replID2 = ""
	n.process.replID += "-"
}

// SetReplication makes the process say of its replication what a real one does. received is negative
// for a server that does not report it, such as Redis 6.2.
func (n *Node) SetReplication(replID, replID2 string, received int64) {
	n.process.replID = replID
	n.process.replID2 = replID2
	n.process.received = received
}

// SetLog switches the log on or off, from which the process comes back.
func (n *Node) SetLog(on bool) {
	n.process.switched = n.process.switched || on != n.process.logs
	n.process.logs = on
}

// Logs reports whether the node writes a log.
func (n *Node) Logs() bool { return n.process.logs }
