package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
)

// checkVersion checks that the server has the commands that locks need, and that its INFO is complete.
func checkVersion(_ *facts, n *nodeFacts) backend.Finding {
	if e := n.refusedFor(backend.UnfitInfo); e != nil {
		return failed(e, "if a rare second holder is acceptable, use --best-effort; otherwise use Redis or Valkey, and no proxy that shortens INFO")
	}
	if e := n.refusedFor(backend.UnfitVersion); e != nil {
		return failed(e, remedyOf(e, "upgrade the server"))
	}
	version := n.version()
	if version == "" {
		return unknown
	}
	return passed("%s", version)
}

// checkProxy says what best effort cannot do behind a proxy. checkVersion refuses the checked mode there.
func checkProxy(f *facts, n *nodeFacts) backend.Finding {
	if !n.exam.Proxied || !f.BestEffort {
		return unknown
	}
	v := passed("SUBSCRIBE is missing, as behind twemproxy or Envoy, so waiters poll in no particular order; " +
		"such a proxy also hides a restart of Redis, after which a held lock can get a second holder")
	return withSeverity(v, backend.SeverityHint, "if you can connect to Redis directly, stop all clients before you change their URL; see docs/redis.md#proxies")
}

// replacingAServer belongs in all advice to use another server. A new server suggests init --force, which would let it grant
// locks that are still held.
const replacingAServer = "docs/operations.md#replacing-a-server"

// orMove is the alternative to giving a server more memory.
const orMove = ", or move the locks to a server of their own as described in " + replacingAServer

// checkRole checks that the server is a master.
func checkRole(f *facts, n *nodeFacts) backend.Finding {
	remedy := "every node needs a master of its own, so replace this node as described in " + replacingAServer
	if f.Single() {
		remedy = "use the address of its master; do not promote the replica while that master runs, because both would grant the same locks"
	}
	if e := n.refusedFor(backend.UnfitReplica); e != nil {
		return failed(e, remedy)
	}
	if !n.answered() {
		return unknown
	}
	if e := f.Replica(n.last.reply); e != nil {
		return failed(e, remedy)
	}
	return passed("master")
}

// checkDistinct checks that the node is one server, and not the same as an earlier node.
func checkDistinct(f *facts, n *nodeFacts) backend.Finding {
	if n.hasSeveralServers() {
		return failed(membership.SeveralServers(), "make the address lead only to the server that has the locks, which after a failover is the new master")
	}
	if n.exam.AlsoReplica {
		e := &backend.UnfitError{Reason: backend.UnfitSeveralServers, Text: "its address leads to several servers, including replicas, which grant no locks"}
		return failed(e, "make the balancer or DNS name lead only to the master; if a balancer has just been reloaded, run doctor again")
	}
	if !n.answered() {
		return unknown
	}
	for _, other := range f.nodes {
		if other == n {
			break
		}
		if other.answered() && other.last.reply.Voter() == n.last.reply.Voter() {
			return failed(membership.SameServer(other.name), "list each server once; if clients already use this list, follow docs/operations.md#changing-the-configuration")
		}
	}
	if why := n.exam.Unsurveyed; why != "" {
		if n.examErr != nil {
			return unknown // checkReachable says that the exam was not finished
		}
		v := passed("it is not known whether the address leads to several servers: %s", why)
		return withSeverity(v, backend.SeverityWarning, "run doctor again when the server accepts more connections")
	}
	return passed("run_id %s", n.last.reply.RunID)
}

// checkEviction checks that the server does not keep evicting keys, and gives a hint if it could begin to.
func checkEviction(f *facts, n *nodeFacts) backend.Finding {
	if !n.answered() {
		return unknown
	}
	m, consequence := n.last.reply.Memory, "each eviction causes a quarantine"
	if f.BestEffort {
		if n.exam.Info["maxmemory_policy"] == "" { // the server need not report it in this mode
			return unknown
		}
		m, consequence = protocol.MemoryOf(n.exam.Info), "an evicted lock can get a second holder"
	} else if e := membership.Evicts(n.last.reply); e != nil {
		return failed(e, "give the server more memory"+orMove)
	}
	switch {
	case m.MayEvict():
		v := passed("the server evicts keys when it is full (maxmemory-policy is %s), and %s", m.Policy, consequence)
		if m.HasEvicted() {
			v.Text += "; keys evicted so far: " + m.Evicted
		}
		return withSeverity(v, backend.SeverityHint, "give the server enough memory"+orMove)
	case m.Limit > 0:
		return passed("maxmemory %d bytes, %s", m.Limit, m.Policy)
	}
	return passed("no maxmemory")
}

// checkWrites checks that the server accepts writes.
func checkWrites(_ *facts, n *nodeFacts) backend.Finding {
	setDenied := slices.ContainsFunc(n.exam.Denied, func(d protocol.Denial) bool { return d.Command == "SET" })
	switch {
	case n.examErr != nil, !n.isMaster(), setDenied:
		return unknown
	case n.exam.NoWrites != "":
		return failed(fmt.Errorf("server refuses to write: %s", n.exam.NoWrites), writesRemedy(n.exam.NoWrites))
	}
	return passed("the server accepts writes")
}

const remedyDisk = "fix the cause that the server's log names, such as a full disk"

// writesRemedy returns the advice for the error with which a master has refused a write.
func writesRemedy(refusal string) string {
	switch says := func(text string) bool { return strings.Contains(refusal, text) }; {
	case says("OOM "):
		return "if the machine has memory to spare, raise maxmemory" + orMove
	case says("MISCONF ") && says("RDB"): // the next snapshot may be an hour away
		return remedyDisk + "; writes resume after the next snapshot, so in redis-cli, run: BGSAVE"
	case says("MISCONF "):
		return remedyDisk
	case says("NOREPLICAS "):
		return "after a failover, use the new master, and otherwise bring back the replicas; keep min-replicas-to-write, " +
			"because it stops a replaced master from granting locks"
	case says("READONLY "):
		return "make the address lead only to the master"
	}
	return "run doctor again, because this state is usually brief"
}

// checkPersistence says what a restart of the node costs. It also checks the settings of a durable
// node, and that the last writes to disk have succeeded.
func checkPersistence(f *facts, n *nodeFacts) backend.Finding {
	unmark := f.Commands.Init("--durable=false").After("to remove the mark, after which each restart causes a quarantine, ")
	if e := membership.NeverDurable(n.last.reply); n.last.reply.Durable && e != nil {
		if hasRemovableMark(n.last.reply) {
			return failedSuggesting(e, unmark)
		}
		return failed(e, "remove the durable mark as described in docs/operations.md#removing-the-mark")
	}
	if e := membership.NotAsMarked(n.last.reply); n.isMaster() && e != nil {
		return failed(e, "turn the AOF on, even if you then remove the mark (docs/operations.md#removing-the-mark)")
	}
	info := n.exam.Info
	if n.examErr != nil || info["aof_enabled"] == "" {
		return unknown
	}
	persistence := "AOF off"
	if info["aof_enabled"] == "1" {
		persistence = "AOF on"
		if fsync := n.exam.Config["appendfsync"]; fsync != "" {
			persistence = "AOF " + fsync
		}
	}
	switch save, ok := n.exam.Config["save"]; {
	case !ok:
		persistence += ", snapshots unknown (CONFIG GET is not permitted)"
	case save == "":
		persistence += ", no snapshots"
	default:
		persistence += ", snapshots at " + save
	}
	v := passed("%s; a restart causes a quarantine of %v", persistence, f.quarantineTime(n, true))
	if n.answered() && n.last.reply.Durable {
		if why := membership.WhyNotDurable(n.exam); why != nil {
			v.Text += fmt.Sprintf(", although the server is marked as durable: %s", errorText(why))
			if errors.Is(why, lockerr.ErrNotPermitted) {
				return withSeverity(v, backend.SeverityWarning, n.allowConfigGet())
			}
			v.Severity = backend.SeverityWarning
			return suggesting(v, unmark.After("if all writes on this server may wait for the disk, restore the settings in "+
				"docs/operations.md#durable-nodes; or "))
		}
		v.Text = persistence + "; a restart causes no quarantine, because the server is durable"
	}
	for field, what := range map[string]string{
		"rdb_last_bgsave_status": "snapshot", "aof_last_write_status": "write to the AOF", "aof_last_bgrewrite_status": "rewrite of the AOF",
	} {
		if info[field] == "err" {
			v.Text = fmt.Sprintf("the last %s failed; %s", what, v.Text)
			return withSeverity(v, backend.SeverityWarning, remedyDisk)
		}
	}
	return v
}
