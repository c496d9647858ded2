package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// checkMode checks that the server runs in the mode that its URL says.
func checkMode(f *facts, n *nodeFacts) backend.Finding {
	const remedy = "correct the URL: redis:// for one server, redis+sentinel:// for sentinels, redis+cluster:// for a cluster"
	if e := n.refusedFor(backend.UnfitMode); e != nil {
		return failed(e, remedyOf(n.last.err, remedy))
	}
	if !n.answered() {
		return unknown
	}
	if e := membership.Misplaced(n.last.reply); e != nil && !f.BestEffort {
		return failed(e, remedy)
	}
	var at string
	if n.exam.Address != "" {
		at = ", now at " + n.exam.Address
	}
	switch n.last.reply.Placement {
	case protocol.BehindSentinel:
		return passed("a master behind Sentinel%s", at)
	case protocol.InCluster:
		return passed("a slot of a cluster%s", at)
	}
	return passed("a standalone server")
}

// checkSentinels checks that the sentinels name the same master, and that the URL lists them all.
func checkSentinels(_ *facts, n *nodeFacts) backend.Finding {
	all := n.exam.Sentinels
	if len(all) == 0 || !n.answered() {
		return unknown
	}
	known, differ := 0, false
	for _, s := range all {
		known = max(known, s.Others+1)
		differ = differ || s.Err != nil || s.Master != all[0].Master
	}
	switch {
	case differ:
		v := passed("%s", strings.Join(collect(all, protocol.Naming.String), "; "))
		return withSeverity(v, backend.SeverityWarning, "unless a failover is under way, repair the sentinels: checked clients need a majority of them")
	case known > len(all):
		v := passed("the URL lists %d of the %d sentinels that know each other", len(all), known)
		return withSeverity(v, backend.SeverityWarning, "list all, or a client that is cut off with these and the old master goes on locking; "+
			"SENTINEL RESET makes them forget those that are gone")
	}
	return passed("all %d name %s", len(all), all[0].Master)
}

// checkFailover checks that a cluster stops a master that is cut off before the quarantine of its
// successor ends.
func checkFailover(f *facts, n *nodeFacts) backend.Finding {
	ms, err := strconv.Atoi(n.exam.Config["cluster-node-timeout"])
	if err != nil || n.last.reply.Placement != protocol.InCluster {
		return unknown
	}
	timeout := time.Duration(ms) * time.Millisecond
	v := passed("cluster-node-timeout is %v", timeout)
	if timeout > f.MaxTTL/2 {
		v.Text += ": after a forced failover a master that is cut off may grant for longer than its successor sits out"
		return withSeverity(v, backend.SeverityHint, fmt.Sprintf("lower it to %v, half of max-ttl; or never use CLUSTER FAILOVER FORCE or TAKEOVER", f.MaxTTL/2))
	}
	return v
}

// checkSlots checks that the slots of a cluster that serve as nodes are on different masters.
func checkSlots(f *facts, _ []backend.Vote) backend.Finding {
	var masters []string
	for _, n := range f.nodes {
		if n.last.reply.Placement != protocol.InCluster || n.exam.Address == "" {
			return unknown
		}
		masters = append(masters, n.exam.Address)
	}
	slices.Sort(masters)
	if distinct := len(slices.Compact(masters)); distinct < len(f.nodes) {
		v := passed("slots share a master, and fail together")
		if !f.BestEffort {
			v.Text += ": its failover stops all locks for a quarantine, and its clock counts for a majority"
		}
		return withSeverity(v, backend.SeverityHint, "with three shards or more, move a slot to another master")
	}
	return passed("each is on a master of its own")
}
