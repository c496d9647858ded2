package etcd

import (
	"context"
	"sync"
	"time"
)

const (
	// gRPC's back-off after a failed dial begins at baseBackoff, and is about a twentieth of the outage so far. It is
	// shorter than the back-off of package driver, because that comes on top, and because gRPC makes no exception for holders.
	baseBackoff   = 50 * time.Millisecond
	backoffGrowth = 0.05
	backoffJitter = 0.2
	maxBackoff    = time.Second

	// dialBurst is how many dials may come earlier than the limit's pace. A failed request is followed by probes, and a
	// member whose dial is delayed would seem slow to them.
	dialBurst = 3

	// dialMemory is the time without a dial that ends a series. It must outlast the pauses within a fault, of which the
	// longest lies between two rounds of the monitor's probes.
	dialMemory = 3 * monitorInterval
)

// dialLimit bounds the rate of connections to one member. Spacing out requests is not enough for that: one request can
// cause several dials, for probes and a login, and gRPC repeats a failed handshake by itself. Each connection that
// succeeds resets gRPC's back-off, so the limit keeps the pace that the back-off would have reached.
type dialLimit struct {
	// lifted wakes a dial that is waiting.
	lifted chan struct{}

	mu sync.Mutex // guards what follows
	// first and last are the dials at the ends of the current series, and next is the earliest time for another.
	first, last, next time.Time
	liftedUntil       time.Time
}

func newDialLimit() *dialLimit { return &dialLimit{lifted: make(chan struct{}, 1)} }

// await returns when a dial may begin.
func (l *dialLimit) await(ctx context.Context) error {
	if delay := l.delay(time.Now()); delay > 0 {
		select {
		case <-time.After(delay):
		case <-l.lifted:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	l.record(time.Now())
	return nil
}

// lift suspends the limit for redialMemory. One free dial would not do, because its handshake may fail.
func (l *dialLimit) lift(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.liftedUntil = now.Add(redialMemory)
	select {
	case l.lifted <- struct{}{}:
	default:
	}
}

func (l *dialLimit) delay(now time.Time) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Before(l.liftedUntil) {
		return 0
	}
	return l.next.Sub(now)
}

// record notes a dial. After an idle period, up to dialBurst dials may come early. However many were made while the limit
// was lifted, the next waits for at most one spacing.
func (l *dialLimit) record(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now.Sub(l.last) > dialMemory {
		l.first = now
	}
	l.last = now
	backoff := min(baseBackoff+time.Duration(backoffGrowth*float64(now.Sub(l.first))), maxBackoff)
	spacing := backoff * 3 / 4 // less than gRPC's jitter leaves, so that the limit does not prolong a plain outage
	saved := min(max(now.Sub(l.next), 0), dialBurst*spacing)
	l.next = now.Add(spacing - saved)
}
