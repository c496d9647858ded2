package sim

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
)

// checkHolds checks the intervals, the tokens and the linearizability of the history. r.mu is held.
func (r *libraryRun) checkHolds() {
	const misledByStamp = false // all clients share one wall clock
	report := checkHistory(r.Config, r.script, r.history, misledByStamp)
	r.counts.addExcuses(report)
	failures := report.failures
	if report.expectLinearizable {
		failures = append(failures, checkLinearizable(r.history)...)
	}
	for _, failure := range failures {
		r.violation("%s", failure)
	}
}

// checkVotes checks that an error of Acquire or Resume agrees with its votes.
func (r *libraryRun) checkVotes(err error) {
	e, ok := errors.AsType[*redlock.QuorumError](err)
	if !ok || !errors.Is(err, redlock.ErrNoQuorum) || strings.Contains(err.Error(), "came late") { // a late round has its votes
		return
	}
	outage := e.Op == "acquire" && !strings.Contains(err.Error(), "in time")
	voters := 0
	for _, v := range e.Votes {
		if v.Outcome == backend.OutcomeGranted || v.Outcome == backend.OutcomeRefused && outage {
			voters++
		}
	}
	if voters >= e.Need {
		r.violation("a quorum has voted: %v", err)
	}
}

// mustRecover reports whether locks must work again after the script. Best-effort clients do not
// shorten the leases that a clock leaves behind when it goes back.
func (r *libraryRun) mustRecover() bool {
	for i := range r.Nodes {
		if r.BestEffort > 0 && r.script.setsClockBack(i) {
			return false
		}
	}
	return true
}

// isSpared reports whether the node's clock has gone back, and has left a lease at key that no client may shorten.
// It is called after the TTLs of abandoned leases have passed, so the jumps must explain all the time that is left.
func (r *libraryRun) isSpared(node int, key string) bool {
	lease, ttl, _ := r.nodes[node].Get(key)
	adopted, _, _ := r.nodes[node].Get(keyspace.Adopted())
	return 0 < ttl && ttl <= r.script.clockSetback(node) && spares(adopted, lease)
}

// reportNoProgress reports a lock that cannot be acquired, unless spared leases leave it without a quorum.
func (r *libraryRun) reportNoProgress(name int, format string, args ...any) {
	free := 0
	for i := range r.Nodes {
		if !r.isSpared(i, keyspace.Lease(lockNames[name])) {
			free++
		}
	}
	if free >= r.Quorum {
		r.violation("progress: "+format, args...)
		return
	}
	r.count("excused: no progress behind a spared lease")
}

// progressTimeout is longer than the simulator's, because only a periodic hello tells a Locker that
// a node that it does not need has lost its data.
func (r *libraryRun) progressTimeout() time.Duration {
	return r.ProgressTimeout(r.script) + time.Duration(r.Nodes)*client.HelloInterval
}

// acquireAfterOutage retries while the nodes are unavailable. The last faults may outlast ConnectWait,
// which is short.
func (r *libraryRun) acquireAfterOutage(ctx context.Context, client, name int) (*redlock.Lease, error) {
	for {
		l, err := r.locker(client).Acquire(ctx, lockNames[name], nil)
		evicting := r.Evictions && errors.Is(err, redlock.ErrUnfit)
		unavailable := evicting || errors.Is(err, redlock.ErrNoQuorum) || errors.Is(err, redlock.ErrQuarantined)
		if ctx.Err() != nil || !unavailable {
			return l, err
		}
		advanceTime(minTimeout) // a refusal takes no time, so the bubble's clock would stand still
	}
}

// expectProgress checks that every Locker acquires every lock once the faults are healed.
func (r *libraryRun) expectProgress() {
	ctx, cancel := context.WithTimeout(r.t.Context(), r.progressTimeout())
	defer cancel()
	var wg sync.WaitGroup
	for i := range r.Clients {
		wg.Go(func() {
			for name := range r.Names {
				called := r.now()
				l, err := r.acquireAfterOutage(ctx, i, name)
				if err != nil {
					r.reportNoProgress(name, "c%d does not get %s once all is well: %v", i, lockNames[name], err)
					return
				}
				r.count("granted after the heal")
				h := r.beginHold(&Hold{Name: name, Client: i, Token: uint64(l.Token()), ByClock: l.TokenByClock(), Called: called})
				r.endHold(h, l)
				if err := l.Release(ctx); err != nil {
					r.violation("progress: c%d cannot release %s: %v", i, lockNames[name], err)
				}
			}
		})
	}
	wg.Wait()
}

// shortenStaleLeases asks every node for every lock. A node whose clock went back by an hour may have a
// lease with an hour to go, which the first request for it shortens. A quorum may grant before that node
// is asked, so each lock is held until the node's quarantine is over and a renewal has reached it.
func (r *libraryRun) shortenStaleLeases() {
	for name := range r.Names {
		ctx, cancel := context.WithTimeout(r.t.Context(), r.progressTimeout()) // a spared lease uses up all of it
		l, err := r.acquireAfterOutage(ctx, 0, name)
		cancel()
		if err != nil {
			r.reportNoProgress(name, "c0 does not get %s: %v", lockNames[name], err)
			continue
		}
		advanceTime(4 * r.MaxTTL)
		_ = l.Release(r.t.Context())
	}
}

// expectNothingLeft checks that no node keeps a lease after its TTL, or a queue after QueueTTL. A lock's
// other keys may last longer where the clock went back, but have no effect. Traces remain after a crash.
func (r *libraryRun) expectNothingLeft() {
	r.shortenStaleLeases()
	advanceTime(2*r.MaxTTL + queueTTL + maxLag)
	for i, n := range r.nodes {
		wentBack := r.script.setsClockBack(i)
		for _, key := range n.Keys() {
			isLease := strings.HasSuffix(key, "}")
			switch {
			case !strings.HasPrefix(key, "redlock:{"), wentBack && !isLease, isTrace(key):
			case isLease && r.isSpared(i, key):
				r.count("excused: spared lease left behind")
			default:
				r.violation("n%d keeps %s", i, key)
			}
		}
	}
}
