package sim

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/contract"
)

// In runModes the first client is checked, and all others use best effort.
const checkedClient, bestEffortClient = 0, 1

// runModes lets both modes compete for the same locks under a self-stored configuration, with best-effort TTLs
// above MaxTTL. In half of the runs the nodes have lost a configuration from init before. Each run ends with an init.
func runModes(t *testing.T, seed uint64) *Counts {
	c := GenerateConfig(seed)
	c.BestEffort, c.BeyondAssumptions = c.Clients-1, false
	r := newLibraryRun(t, c, GenerateScript(c))
	r.bestEffortExcess = c.MaxTTL
	for i := bestEffortClient; i < c.Clients; i++ {
		r.crash(i) // the new Locker allows the longer TTLs
	}
	if seed%2 == 0 {
		r.declareNodes()
		for _, n := range r.nodes {
			n.Restart(false)
		}
	}
	if err := r.lockAboveMaxTTL(); err != nil {
		r.violation("modes: best effort gets no lock on empty nodes: %v", err)
	}
	r.storeConfiguration()
	r.expectLongLeaseLasts()
	r.competeAndRecover()
	if r.mustRecover() {
		r.expectOnlyInitBinds()
	}
	return r.finish()
}

// lockAboveMaxTTL acquires and releases a best-effort lease that a binding configuration would refuse.
func (r *libraryRun) lockAboveMaxTTL() error {
	o := &redlock.AcquireOptions{TTL: r.longestTTLOf(bestEffortClient), Wait: time.Minute}
	return r.locker(bestEffortClient).Do(r.t.Context(), "long", o, func(context.Context, *redlock.Lease) error { return nil })
}

// storeConfiguration checks that a checked client gets a lock on empty nodes after one quarantine.
func (r *libraryRun) storeConfiguration() {
	ctx, cancel := context.WithTimeout(r.t.Context(), client.QuarantineTime(r.MaxTTL, r.Drift.Rate, false)+client.HelloInterval)
	defer cancel()
	l, err := r.acquireAfterOutage(ctx, checkedClient, 0)
	if err != nil {
		r.violation("modes: the checked client gets no lock after a quarantine: %v", err)
		return
	}
	_ = l.Release(r.t.Context())
}

// expectLongLeaseLasts has the checked client wait behind a lease above MaxTTL that is not renewed. Workers rarely
// hold one for long enough to notice that it was shortened.
func (r *libraryRun) expectLongLeaseLasts() {
	o := &redlock.AcquireOptions{TTL: r.longestTTLOf(bestEffortClient), NoRenew: true, Wait: time.Minute}
	if r.chance(0.5) {
		o.Mode = redlock.Shared
	}
	held, err := r.locker(bestEffortClient).Acquire(r.t.Context(), lockNames[0], o)
	if err == nil {
		for _, n := range r.nodes {
			n.Delete(keyspace.Trace(lockNames[0])) // or the trace would hide that the lease was shortened
			n.Delete(keyspace.Traces(lockNames[0]))
		}
		err = r.locker(checkedClient).Do(r.t.Context(), lockNames[0], nil, func(context.Context, *redlock.Lease) error {
			if time.Now().Before(held.Deadline()) {
				return errors.New("two holders")
			}
			return nil
		})
	}
	if err != nil {
		r.violation("modes: a lease above MaxTTL: %v", err)
	}
}

// expectOnlyInitBinds checks that long TTLs work until an operator forces init, and not a moment longer.
func (r *libraryRun) expectOnlyInitBinds() {
	if _, err := r.locker(checkedClient).Init(r.t.Context(), nil); !errors.Is(err, redlock.ErrMismatch) {
		r.violation("modes: init does not protect best-effort clients: %v", err)
	}
	if err := r.lockAboveMaxTTL(); err != nil {
		r.violation("modes: a self-stored configuration refuses best effort: %v", err)
	}
	if _, err := r.locker(checkedClient).Init(r.t.Context(), &redlock.InitOptions{Force: true}); err != nil {
		r.violation("modes: a forced init fails: %v", err)
	}
	if err := r.lockAboveMaxTTL(); !errors.Is(err, redlock.ErrMismatch) {
		r.violation("modes: init does not bind best effort: %v", err)
	}
}

// runCheckedBesideBestEffort checks all promises of the checked mode, data loss included, on nodes that never see an
// init. A best-effort bystander with a different configuration keeps using another lock there.
func runCheckedBesideBestEffort(t *testing.T, seed uint64) *Counts {
	c := GenerateConfig(seed)
	r := newLibraryRun(t, c, GenerateScript(c))
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		r.runBystander(ctx)
	}()
	r.storeConfiguration()
	r.competeAndRecover()
	cancel()
	<-stopped
	return r.finish()
}

// runBystander locks a plain key on the first node alone, until ctx ends.
func (r *libraryRun) runBystander(ctx context.Context) {
	b, err := quorum.New([]quorum.Node{r.nodes[0].Client()}, &quorum.Config{BestEffort: true, PlainKeys: true, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		r.t.Error(err)
		return
	}
	defer b.Close(context.Background())
	for ; ctx.Err() == nil; advanceTime(r.MaxTTL) {
		switch l, err := b.Acquire(ctx, contract.Request{Name: "bystander", TTL: 2 * r.MaxTTL, NoWait: true}); {
		case err == nil:
			r.count("bystander: granted")
			_ = l.Release(ctx)
		case errors.Is(err, redlock.ErrMismatch):
			r.violation("modes: a self-stored configuration refuses best effort: %v", err)
		}
	}
}
