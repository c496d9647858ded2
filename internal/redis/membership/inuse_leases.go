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

	// briefSearch limits a search before or after a lift. It is short enough for Close to wait for it.
	briefSearch = RequestTimeout / 2
	// pageTries is how often a page is asked for before the search gives up.
	pageTries = 3
	// sampleRest is how many times its own duration must pass before a sample is repeated.
	sampleRest = 20
	// liftSearchInterval is the least time between two searches for a lift, which may be tried every second.
	liftSearchInterval = 30 * time.Second
)

// SearchInUse is Roster.InUse, but if that knows of no conflict, it also searches this node for a lease that
// our configuration would not allow.
//
// The search ends after limit, unless the node shows signs of clients that have not said what they need. Then it
// continues until it is done or the client closes. A search that ends early or that the node refuses finds nothing,
// because checked clients must recover after a restart even if the database is large or SCAN is not permitted.
func (m *Member) SearchInUse(ctx context.Context, limit time.Duration) *InUseError {
	ro, shown := m.roster, m.lastShown()
	if known := ro.InUse(); !shown.blank || ro.cameFirst() || known.Refuses() {
		return known
	}
	searching, stop := context.WithCancel(ctx)
	defer stop()
	timer := time.AfterFunc(limit, func() {
		defer stop()
		if shown.needsUnknown() {
			ro.Logger.Warn("redlock: still searching the database for the leases of clients with best effort", "node", m.Node.Name())
			select {
			case <-ro.Closing:
			case <-searching.Done():
			}
		}
	})
	defer timer.Stop()

	plainKeys := []bool{false}
	if shown.hasGranted { // that search reads the application's keys, so it needs a reason
		plainKeys = append(plainKeys, true)
	}
	found := wait.Map(plainKeys, func(plain bool) *InUseError {
		conflict, _ := errors.AsType[*InUseError](m.searchLeases(searching, plain))
		return conflict
	})
	m.readUse(ctx) // a client may have announced itself meanwhile
	return cmp.Or(cmp.Or(found...), ro.InUse())
}

// readUse updates m.shown, and reports whether the node has answered.
func (m *Member) readUse(ctx context.Context) bool {
	hello, err := wait.Within(ctx, Timeout(m.Node), m.Node.Hello, m.roster.NewHello(protocol.IntentReadOnly))
	if err == nil {
		m.recordUse(hello)
	}
	return err == nil
}

// searchLeases returns an *InUseError for the first conflict among the node's leases with this kind of keys.
// It returns nil only if it has seen them all.
func (m *Member) searchLeases(ctx context.Context, plain bool) error {
	page := protocol.Scan{Keys: protocol.Keyspace{Namespace: m.roster.Keys.Namespace, Plain: plain}, Pattern: "*", Count: ScanCount}
	for failures := 0; ; {
		next, err := m.searchPage(ctx, page)
		_, conflict := errors.AsType[*InUseError](err)
		switch {
		case err == nil && next != "":
			page.Cursor = next
			failures = 0
		case err == nil, conflict, ctx.Err() != nil, IsRefusal(AsRefusal(err)), failures == pageTries-1:
			return err
		default:
			failures++
		}
	}
}

// searchPage is searchLeases for one page. It also returns the cursor of the next.
func (m *Member) searchPage(ctx context.Context, page protocol.Scan) (next string, err error) {
	found, err := wait.Within(ctx, Timeout(m.Node), m.Node.Scan, page)
	if err != nil {
		return "", err
	}
	for names := range slices.Chunk(found.Names, InspectBatch) {
		call := &protocol.Call{Keys: page.Keys, MaxTTL: m.roster.Conf.MaxTTL}
		for _, name := range names {
			call.Ops = append(call.Ops, protocol.Op{Kind: protocol.Inspect, Name: name})
		}
		reply, err := wait.Within(ctx, Timeout(m.Node), m.Node.Call, call)
		if err != nil {
			return "", err
		}
		for _, a := range reply.Answers {
			if err := m.roster.checkLease(a, page.Keys.Plain); err != nil {
				return "", err
			}
		}
	}
	return found.Next, nil
}

// checkLease returns an *InUseError if the answer to an Inspect shows a lease that our configuration would not allow.
func (ro *Roster) checkLease(a protocol.Answer, plain bool) error {
	if a.Code == protocol.Failed {
		return errors.New(a.Err)
	}
	isLease := (a.Code == protocol.Held || a.Code == protocol.Broken) && a.Holder != protocol.KeptHolder
	// A plain key does not name its namespace. But a lease of ours has raised our counter to its token.
	if !isLease || plain && a.Counter < max(a.Token, 1) {
		return nil
	}
	needs := protocol.Conf{Plain: plain, MaxTTL: 1} // a TTL of 0 could make it equal to UnknownNeeds
	if a.Remaining > ro.Conf.MaxTTL+protocol.ClockSlack {
		needs.MaxTTL = (a.Remaining + 999) / 1000 * 1000
	}
	if e := ro.inUseError(needs); e.Refuses() {
		return e
	}
	return nil
}

// searchAndRecord is SearchInUse for a client that takes locks. It stores a conflict on the node, because the next
// newcomer may find those clients between two leases.
func (m *Member) searchAndRecord(ctx context.Context) *InUseError {
	found := m.SearchInUse(ctx, briefSearch)
	if found.Refuses() && !m.roster.InUse().Refuses() {
		if reply, err := m.Announce(ctx, found.needs); err == nil {
			m.recordUse(reply)
		}
	}
	return found
}

// NeedsSamples reports whether SampleLeases has anything to do.
func (m *Member) NeedsSamples(q *Quarantine) bool { return q.Blank && m.lastShown().needsUnknown() }

// SampleLeases searches during the quarantine q, if clients of unknown needs use the node. One search at its
// end would miss a service whose leases are short.
func (m *Member) SampleLeases(ctx context.Context, q *Quarantine) {
	if !m.NeedsSamples(q) {
		return
	}
	select {
	case q.lifting <- struct{}{}:
		defer q.endLift()
	default:
		return
	}
	if began := time.Now(); !began.Before(q.nextSample) {
		m.searchAndRecord(ctx)
		q.nextSample = began.Add(sampleRest * time.Since(began))
	}
}

// checkInUse updates q.inUse before a lift, because clients with best effort may have arrived during the
// quarantine. It reports false if it could not tell. The caller holds q.lifting.
func (m *Member) checkInUse(ctx context.Context, q *Quarantine) bool {
	if !m.readUse(ctx) {
		return false
	}
	if !m.roster.InUse().Refuses() && time.Now().Before(q.nextSearch) {
		return true
	}
	found := m.searchAndRecord(ctx)
	if ctx.Err() != nil {
		return false
	}
	q.inUse = found
	q.nextSearch = time.Now().Add(liftSearchInterval)
	return true
}
