package etcd

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// waitingTTL is how long a waiter that has died keeps its place at most.
	waitingTTL = 5 * time.Second
	// tendEvery is the pause between two rounds of the tender, and tendLimit bounds a round.
	tendEvery = 250 * time.Millisecond
	tendLimit = 2 * time.Second
)

// tender renews the short leases of all waiters, so that these need not read their lines for it.
// A place gives no right, so these renewals need no proof. For that reason only the tender knows
// of them: through the pool the lease may come to a holder. Its goroutine runs while anybody waits.
type tender struct {
	cluster *cluster

	mu      sync.Mutex // guards what follows, and the charges
	charges map[int64]*charge
	running bool
}

// charge is a lease that is renewed until its waiter is overdue.
type charge struct {
	lease
	until time.Time
	// expired tells that etcd has the lease no more.
	expired bool
}

// tend has a lease, if there is one, renewed for d from now on.
func (t *tender) tend(l lease, d time.Duration) {
	if l.id == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.charges[l.id] == nil {
		t.charges[l.id] = &charge{lease: l}
	}
	t.charges[l.id].until = time.Now().Add(d)
	if !t.running {
		t.running = true
		go t.run()
	}
}

// release ends the renewals of a lease.
func (t *tender) release(id int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.charges, id)
}

// lapsed reports whether a lease may have ended for want of renewals, though its waiter is not overdue.
func (t *tender) lapsed(l lease) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.charges[l.id]; c != nil {
		if time.Now().After(c.until) {
			return false
		}
		l = c.lease
	}
	return l.age() > l.ttl*9/10 // etcd's clock may be faster
}

func (t *tender) run() {
	for rest(t.cluster.life, tendEvery) {
		ids, goOn := t.due()
		if !goOn {
			return
		}
		batches := slices.Collect(slices.Chunk(ids, batchSize))
		ctx, cancel := context.WithTimeout(t.cluster.life, tendLimit)
		_ = sideBySide(ctx, len(batches), renewalBatches, func(ctx context.Context, i int) error { return t.renew(ctx, batches[i]) })
		cancel()
	}
}

// due returns the leases to renew now. The goroutine ends if nobody waits.
func (t *tender) due() (ids []int64, goOn bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Now()
	for id, c := range t.charges {
		if !c.expired && now.Before(c.until) && c.age() > c.ttl/5 {
			ids = append(ids, id)
		}
	}
	t.running = len(t.charges) > 0
	return ids, t.running
}

func (t *tender) renew(ctx context.Context, ids []int64) error {
	sent := time.Now()
	answers, err := t.cluster.keepAlive(ctx, ids)
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, answer := range answers {
		c := t.charges[id]
		if c == nil {
			continue
		}
		outcome := keptAlive(answer, c.ttl)
		c.expired = errors.Is(outcome, errExpired)
		if outcome == nil {
			c.renewed = sent
		}
	}
	return err
}
