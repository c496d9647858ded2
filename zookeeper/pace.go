package zookeeper

import (
	"cmp"
	"time"

	"example.com/redlock"
)

// A link that is dropped soon after its handshake counts as a success, so route.backoff stays short. But the client
// repeats its login on every link. The links to one member are therefore spaced out if many follow each other.

const (
	// freeLinks is how many links to a member may follow each other without a delay, as they do in an election.
	freeLinks = 5
	// linkMemory is the time without a new link to a member after which the earlier ones no longer count.
	linkMemory = 10 * time.Second
	// The time from one link to the next is a tenth of the series so far, within these bounds. The lower one limits the
	// cost of a job that starts during the fault. A request waits for the next link, so the upper one overlaps with the
	// back-off of package driver instead of adding to it.
	minLinkSpacing = 500 * time.Millisecond
	maxLinkSpacing = 3 * time.Second
)

// linkSeries is the links of a session to one member that have followed each other closely.
type linkSeries struct {
	count int
	// first and last are when the first and the last link were established.
	first, last time.Time
}

// with returns the series after another link has been established at now.
func (s linkSeries) with(now time.Time) linkSeries {
	if now.Sub(s.last) > linkMemory {
		s = linkSeries{first: now}
	}
	return linkSeries{count: s.count + 1, first: s.first, last: now}
}

// spacing returns the time from the last link to the next, for a session with this TTL and leases that end at deadlines.
//
// Half a TTL keeps the session alive. The links also come closer together as a deadline approaches, until it is nearer than
// the shortest delay between two renewals, so that a holder keeps its lease if the fault ends in time.
func (s linkSeries) spacing(ttl time.Duration, deadlines []time.Time) time.Duration {
	if s.count <= freeLinks {
		return 0
	}
	spacing := min(max(s.last.Sub(s.first)/10, minLinkSpacing), maxLinkSpacing, ttl/2)
	for _, deadline := range deadlines {
		if left := deadline.Sub(s.last); left > ttl/100 {
			spacing = min(spacing, left*3/4)
		}
	}
	return spacing
}

// driftMargin returns a function that says by how much package driver shortens a lease with a given TTL. o may be nil.
func driftMargin(o *redlock.Options) func(ttl time.Duration) time.Duration {
	o = cmp.Or(o, &redlock.Options{})
	rate, floor := cmp.Or(o.DriftRate, 0.01), cmp.Or(o.DriftFloor, 2*time.Millisecond)
	return func(ttl time.Duration) time.Duration { return time.Duration(rate*float64(ttl)) + floor }
}

// recordGrant records the deadline of the claim's lease, which was granted for lasts by a request that began at sent.
func (c *claim) recordGrant(sent time.Time, lasts time.Duration) {
	ttl := c.request.TTL
	c.place.deadline.Store(new(sent.Add(min(lasts, ttl) - c.store.driftMargin(ttl))))
}

// linkSpacing returns the time from the last link of series to the next.
func (s *session) linkSpacing(series linkSeries) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	var deadlines []time.Time
	for user := range s.users {
		if deadline := user.deadline.Load(); deadline != nil {
			deadlines = append(deadlines, *deadline)
		}
	}
	return series.spacing(s.ttl, deadlines)
}
