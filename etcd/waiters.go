package etcd

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/redlock/internal/shared/wait"
)

const (
	// waitingTTL is how long a waiter that has died keeps its place at most.
	waitingTTL = 5 * time.Second
	// waiterRenewInterval is the time between two passes of the waiterRenewer.
	waiterRenewInterval = 250 * time.Millisecond
	// waiterRenewTimeout bounds one pass.
	waiterRenewTimeout = 2 * time.Second
)

// waiterRenewer renews the short leases of all waiters, so that a waiter need not read its queue for that. Its
// goroutine runs while there are waiters.
//
// A place in the queue grants no access, so these renewals skip the read that a holder's renewal needs. For that
// reason their times are recorded only here: through the pool, the lease may later serve a holder.
type waiterRenewer struct {
	cluster *cluster

	mu      sync.Mutex // guards what follows, and the values of the map
	leases  map[int64]*waiterLease
	running bool
}

// waiterLease is a lease that is renewed until its waiter is overdue.
type waiterLease struct {
	lease
	// until is when the waiter is overdue with its next Try.
	until time.Time
	// expired is set once etcd no longer has the lease.
	expired bool
}

// add keeps l alive for d from now on. It ignores the zero lease.
func (t *waiterRenewer) add(l lease, d time.Duration) {
	if l.id == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.leases[l.id] == nil {
		t.leases[l.id] = &waiterLease{lease: l}
	}
	t.leases[l.id].until = time.Now().Add(d)
	if !t.running {
		t.running = true
		go t.run()
	}
}

// remove ends the renewals of a lease.
func (t *waiterRenewer) remove(id int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.leases, id)
}

// lapsed reports whether a lease may have expired because its renewals failed, although its waiter is not overdue.
func (t *waiterRenewer) lapsed(l lease) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.leases[l.id]; c != nil {
		if time.Now().After(c.until) {
			return false
		}
		l = c.lease
	}
	return l.age() > l.ttl*9/10 // etcd's clock may be faster
}

func (t *waiterRenewer) run() {
	for wait.Sleep(t.cluster.lifeCtx, waiterRenewInterval) {
		ids, running := t.due()
		if !running {
			return
		}
		batches := slices.Collect(slices.Chunk(ids, batchSize))
		ctx, cancel := context.WithTimeout(t.cluster.lifeCtx, waiterRenewTimeout)
		_ = parallel(ctx, len(batches), renewalBatches, func(ctx context.Context, i int) error { return t.renew(ctx, batches[i]) })
		cancel()
	}
}

// due returns the leases to renew now. If there are no waiters, it marks the goroutine as ended, and running is false.
func (t *waiterRenewer) due() (ids []int64, running bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for id, c := range t.leases {
		if !c.expired && now.Before(c.until) && c.age() > c.ttl/5 {
			ids = append(ids, id)
		}
	}
	t.running = len(t.leases) > 0
	return ids, t.running
}

func (t *waiterRenewer) renew(ctx context.Context, ids []int64) error {
	sent := time.Now()
	answers, err := t.cluster.keepAlive(ctx, ids)
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, answer := range answers {
		c := t.leases[id]
		if c == nil {
			continue
		}
		outcome := keepAliveError(answer, c.ttl)
		c.expired = errors.Is(outcome, errExpired)
		if outcome == nil {
			c.renewed = sent
		}
	}
	return err
}
