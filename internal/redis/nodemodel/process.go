package nodemodel

import (
	"strconv"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
)

// process is the state of a server that is independent of its data.
type process struct {
	runID string
	// replID2 is, as in Redis, the replication id of the master that this process replaced.
	replID2 string
	// replID changes at each start and each promotion, and when the replication
	// backlog is freed, which clears replID2.
	replID string
	// received is how many bytes the process was sent as a replica.
	received int64
	// logs is true if the process writes an append-only file, which it loads after a restart.
	logs bool
	// switched is true if logs has changed since the start.
	switched bool
	// evicts is true if the process may delete keys to make room.
	evicts bool
	// evicted is how many keys it has evicted.
	evicted int64
	// term identifies the period for which sentinels have named it master, if they have.
	term string
	// started and flushed are as in guard.Process.
	started int64
	flushed bool
}

// describe returns the fields that INFO would report.
func (p process) describe() guard.Process {
	return guard.Process{
		RunID: p.runID, ReplID: p.replID, ReplID2: p.replID2, Received: strconv.FormatInt(max(p.received, 0), 10), LacksReplInfo: p.received < 0,
		Logs: p.logs, Rewrote: p.switched, Started: p.started, Flushed: p.flushed,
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

// NextTerm models sentinels naming the server master, for the first time or after another master.
func (n *Node) NextTerm() { n.process.term += "0" }

// SetEviction sets whether the server may evict keys. The setting survives a restart.
func (n *Node) SetEviction(on bool) { n.process.evicts = on }

// Evict deletes a key and counts an eviction. The key need not exist in the model, because it may
// belong to an application.
func (n *Node) Evict(key string) {
	n.Delete(key)
	n.process.evicted++
}

// EvictExpiring evicts every key that has an expiry, and one key of an application.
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

// Incarnation returns master_replid, by which a guard identifies the process.
func (n *Node) Incarnation() string { return n.process.replID }

// Restart replaces the process with a new one. The data survives if keep is true.
func (n *Node) Restart(runID string, keep bool) {
	n.process = process{runID: runID, replID: runID, logs: n.process.logs, evicts: n.process.evicts, term: n.process.term}
	clear(n.listening) // their connections ended with it
	if !keep {
		n.Flush()
	}
}

// SetStart sets when the process has started, by its clock in microseconds since 1970.
func (n *Node) SetStart(at int64) { n.process.started = at }

// CountFlush makes the statistics of the process show a flush.
func (n *Node) CountFlush() { n.process.flushed = true }

// Promote makes the process a master again, after a time as a replica. replID2 identifies the
// master that it replaces.
func (n *Node) Promote(replID2 string) {
	n.process.replID2 = replID2
	n.process.received++
	n.process.replID += "+"
}

// FreeBacklog frees the replication backlog, as a server does after a while without replicas.
func (n *Node) FreeBacklog() {
	n.process.replID2 = ""
	n.process.replID += "-"
}

// SetReplication copies the replication state that a real server reports. received is negative for
// a server that does not report it, such as Redis 6.2.
func (n *Node) SetReplication(replID, replID2 string, received int64) {
	n.process.replID = replID
	n.process.replID2 = replID2
	n.process.received = received
}

// SetLog turns the append-only file on or off.
func (n *Node) SetLog(on bool) {
	n.process.switched = n.process.switched || on != n.process.logs
	n.process.logs = on
}

// Logs reports whether the node writes an append-only file.
func (n *Node) Logs() bool { return n.process.logs }
