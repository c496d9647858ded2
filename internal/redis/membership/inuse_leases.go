package membership

import (
	"context"
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// Clients before version 0.5 do not say what they need. Their leases show it, for as long as they hold any.

const (
	// ScanCount is how many keys a node looks at for a page: about a millisecond, in which it does nothing else.
	ScanCount = 1000
	// InspectBatch is how many names a node is asked about in one call.
	InspectBatch = 64
)

// SearchInUse is InUse, but if that knows of no conflict, it also searches the blank nodes for a lease that
// our configuration would not allow. A search that fails or outlasts timeout finds nothing: otherwise a large
// database or a missing permission would keep checked clients from recovering after a restart.
func (ro *Roster) SearchInUse(ctx context.Context, timeout time.Duration) *InUseError {
	known := ro.InUse()
	if ro.cameFirst() || known.Refuses() {
		return known
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	type search struct {
		node  Node
		plain bool
	}
	var searches []search
	for _, m := range ro.Members {
		if m.lastShown().hasCounted {
			searches = append(searches, search{m.Node, false}, search{m.Node, true})
		}
	}
	for _, conflict := range wait.Map(searches, func(s search) string { return ro.searchLeases(ctx, s.node, s.plain) }) {
		if conflict != "" {
			return &InUseError{Conflict: conflict}
		}
	}
	return known
}

// searchLeases returns the first conflict among the node's leases with this kind of keys, or "".
func (ro *Roster) searchLeases(ctx context.Context, n Node, plain bool) string {
	page := protocol.Scan{Keys: protocol.Keyspace{Namespace: ro.Keys.Namespace, Plain: plain}, Pattern: "*", Count: ScanCount}
	for {
		reply, err := wait.Within(ctx, Timeout(n), n.Scan, page)
		if err != nil {
			return ""
		}
		for names := range slices.Chunk(reply.Names, InspectBatch) {
			if conflict := ro.inspectLeases(ctx, n, page.Keys, names); conflict != "" {
				return conflict
			}
		}
		if reply.Next == "" {
			return ""
		}
		page.Cursor = reply.Next
	}
}

// inspectLeases returns the first conflict among the leases of names, or "".
func (ro *Roster) inspectLeases(ctx context.Context, n Node, keys protocol.Keyspace, names []string) string {
	call := &protocol.Call{Keys: keys, MaxTTL: ro.Conf.MaxTTL}
	for _, name := range names {
		call.Ops = append(call.Ops, protocol.Op{Kind: protocol.Inspect, Name: name})
	}
	reply, err := wait.Within(ctx, Timeout(n), n.Call, call)
	if err != nil {
		return ""
	}
	for _, a := range reply.Answers {
		// A plain key does not name its namespace. But a lease of ours has raised our counter to its token.
		if a.Counter == 0 || a.Counter < a.Token {
			continue
		}
		needs := ro.Conf
		needs.Plain = keys.Plain
		if a.Remaining > needs.MaxTTL+protocol.ClockSlack {
			needs.MaxTTL = (a.Remaining + 999) / 1000 * 1000
		}
		if conflict := ro.conflictWith(protocol.BestEffortUse{Seen: true, Needs: needs}); conflict != "" {
			return conflict
		}
	}
	return ""
}
