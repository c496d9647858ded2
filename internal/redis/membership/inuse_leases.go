package membership

import (
	"cmp"
	"context"
	"errors"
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

// briefSearch bounds a search on nodes that show no sign of such clients. A client finishes it before it closes.
const briefSearch = RequestTimeout / 2

// SearchInUse is InUse, but if that knows of no conflict, it also searches the blank nodes for a lease that
// our configuration would not allow. The result is incomplete if ctx has ended. A search that a node refuses
// finds nothing, because locks must work without the permission to scan.
func (ro *Roster) SearchInUse(ctx context.Context) *InUseError {
	known := ro.InUse()
	if ro.cameFirst() || known.Refuses() {
		return known
	}
	type search struct {
		node  Node
		plain bool
	}
	var searches []search
	needsUnknown := false
	for _, m := range ro.Members {
		shown := m.lastShown()
		needsUnknown = needsUnknown || shown.needsUnknown()
		if shown.blank {
			searches = append(searches, search{m.Node, false})
		}
		if shown.hasGranted { // this search reads the application's keys, so it needs a reason
			searches = append(searches, search{m.Node, true})
		}
	}
	limit, cancel := context.WithTimeout(ctx, briefSearch)
	defer cancel()
	if needsUnknown {
		limit = ctx
	}
	found := wait.Map(searches, func(s search) *InUseError {
		conflict, _ := errors.AsType[*InUseError](ro.searchLeases(limit, s.node, s.plain))
		return conflict
	})
	return cmp.Or(cmp.Or(found...), known)
}

// EndSparing is called after the node may have got its first configuration. From then on it grants no lease
// above MaxTTL. If it has none from before either, scripts need not spare any, and can shorten all leases again
// after its clock has gone back. If that is not found out quickly, the node is left as it is.
func (m *Member) EndSparing(ctx context.Context) {
	ro := m.roster
	ctx, cancel := context.WithTimeout(ctx, briefSearch)
	defer cancel()
	look, err := m.Node.Hello(ctx, ro.NewHello(protocol.IntentReadOnly))
	if err != nil || !look.Spares || look.Standing == protocol.StandingMismatch || ro.searchLeases(ctx, m.Node, false) != nil {
		return
	}
	h := ro.NewHello(protocol.IntentEndSparing)
	h.Suspect = look.Guard
	_, _ = m.Node.Hello(ctx, h)
}

// searchLeases returns an *InUseError for the first conflict among the node's leases with this kind of keys.
// It returns nil only if it has seen them all.
func (ro *Roster) searchLeases(ctx context.Context, n Node, plain bool) error {
	page := protocol.Scan{Keys: protocol.Keyspace{Namespace: ro.Keys.Namespace, Plain: plain}, Pattern: "*", Count: ScanCount}
	for {
		reply, err := wait.Within(ctx, Timeout(n), n.Scan, page)
		if err != nil {
			return err
		}
		for names := range slices.Chunk(reply.Names, InspectBatch) {
			if err := ro.inspectLeases(ctx, n, page.Keys, names); err != nil {
				return err
			}
		}
		if reply.Next == "" {
			return nil
		}
		page.Cursor = reply.Next
	}
}

// inspectLeases is searchLeases for some names.
func (ro *Roster) inspectLeases(ctx context.Context, n Node, keys protocol.Keyspace, names []string) error {
	call := &protocol.Call{Keys: keys, MaxTTL: ro.Conf.MaxTTL}
	for _, name := range names {
		call.Ops = append(call.Ops, protocol.Op{Kind: protocol.Inspect, Name: name})
	}
	reply, err := wait.Within(ctx, Timeout(n), n.Call, call)
	if err != nil {
		return err
	}
	for _, a := range reply.Answers {
		if a.Code == protocol.Failed {
			return errors.New(a.Err)
		}
		isLease := (a.Code == protocol.Held || a.Code == protocol.Broken) && a.Holder != protocol.KeptHolder
		// A plain key does not name its namespace. But a lease of ours has raised our counter to its token.
		if !isLease || keys.Plain && a.Counter < max(a.Token, 1) {
			continue
		}
		needs := ro.Conf
		needs.Plain = keys.Plain
		if a.Remaining > needs.MaxTTL+protocol.ClockSlack {
			needs.MaxTTL = (a.Remaining + 999) / 1000 * 1000
		}
		if e := ro.inUseError(protocol.BestEffortUse{Needs: needs}); e.Refuses() {
			return e
		}
	}
	return nil
}

// searchRest is how many times its own duration must pass before a search is repeated.
const searchRest = 20

// SampleLeases searches during the quarantine q, if clients of unknown needs use the node. One search at its
// end would miss a service whose leases are short.
func (m *Member) SampleLeases(ctx context.Context, q *Quarantine) {
	if !q.Blank || !m.lastShown().needsUnknown() || m.roster.InUse() == nil {
		return
	}
	select {
	case q.lifting <- struct{}{}:
		m.checkInUse(ctx, q)
		q.endLift()
	default:
	}
}

// checkInUse updates q.inUse, because clients with best effort may have arrived during the quarantine. It
// reports false if it could not tell. The caller holds q.lifting.
func (m *Member) checkInUse(ctx context.Context, q *Quarantine) bool {
	ro := m.roster
	hello, err := wait.Within(ctx, Timeout(m.Node), m.Node.Hello, ro.NewHello(protocol.IntentReadOnly))
	if err != nil {
		return false
	}
	m.recordUse(hello)
	if known := ro.InUse(); known.Refuses() {
		q.inUse = known
		return true
	}
	began := time.Now()
	if began.Before(q.nextSearch) {
		return true
	}
	found := ro.SearchInUse(ctx)
	if ctx.Err() != nil {
		return false
	}
	q.inUse = found
	q.nextSearch = began.Add(searchRest * time.Since(began))
	if found.Refuses() { // the next newcomer may find those clients between two leases
		if reply, err := m.Announce(ctx, found.use.Needs); err == nil {
			m.recordUse(reply)
		}
	}
	return true
}

// Announce adds needs to what the node knows of its clients with best effort, unless it has a configuration.
func (m *Member) Announce(ctx context.Context, needs protocol.Conf) (protocol.HelloReply, error) {
	h := protocol.Hello{Keys: m.roster.Keys, Conf: needs, Intent: protocol.IntentAnnounce, BestEffort: true}
	return wait.Within(ctx, RequestTimeout, m.Node.Hello, h)
}
