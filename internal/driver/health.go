package driver

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/login"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

const (
	// The interval between two probes is a quarter of the outage so far, within these bounds, or wait.LastingBackoff if
	// that is longer.
	minProbeInterval = 5 * time.Millisecond
	maxProbeInterval = 200 * time.Millisecond
	// maxIsolatedFailures is how many claims may be failing for reasons of their own. If more are
	// failing, the store itself is taken to be down.
	maxIsolatedFailures = 64
)

// health tracks whether the store is down, and works like a circuit breaker for retries. While the
// store is down, one failed claim at a time retries as a probe. The others wait until any request
// is answered. A claim that has not failed never waits here, so names in trouble cannot harm the others.
type health struct {
	// renewalProbes paces the retries of renewals. They have probes of their own, because tries may
	// fail where renewals work, as on a store that is full.
	renewalProbes prober
	// otherProbes paces the retries of tries and releases.
	otherProbes prober

	// reporter is told whether the store votes, as the one node that has the name store.
	reporter *report.Reporter
	store    string
	// logins explains timeouts, and may be nil.
	logins *login.Caller

	mu     sync.Mutex // guards the fields below
	counts requestCounts
	// answeredAt is when the store last answered a request of any kind.
	answeredAt time.Time
	// servedAt and failedAt are when a request that has passed the limiter last succeeded, and last met an outage.
	servedAt, failedAt time.Time
	// outage is nil while the store is up.
	outage *outage
	// lastFailure is the error of the latest request that counts.failures includes, and
	// lastFailureAt is when that request ended.
	lastFailure   error
	lastFailureAt time.Time
	// voter is what the Observer knows of the store's vote.
	voter report.Voter
	// closed ends the reports: a request may outlast Close.
	closed bool
}

// requestCounts counts the requests that have ended. Two snapshots show what has happened in between.
type requestCounts struct {
	answers  uint64 // requests that have succeeded, or failed with a final error
	failures uint64 // requests that have failed because of the store: see health.record
}

// outage is one period in which the store does not answer.
type outage struct {
	start time.Time
	// over is closed by the first answer.
	over chan struct{}
	// logged is set once the Logger has been told. health.mu guards it.
	logged bool
}

// prober lets the retries of one kind of request through one at a time, at intervals.
type prober struct {
	// lock is held by the claim that will be the next probe. It is a channel, for use in a select.
	lock chan struct{}
	// nextProbe is the earliest time for the next probe. lock guards it.
	nextProbe time.Time
	// urgent exempts the probes from wait.LastingBackoff.
	urgent bool
	// redialer, unless nil, delays the retries until the store dials again.
	redialer Redialer
	// waiting counts the claims in awaitRetry.
	waiting atomic.Int64
}

func newHealth(reporter *report.Reporter, store string) *health {
	return &health{
		reporter:      reporter,
		store:         store,
		renewalProbes: prober{lock: make(chan struct{}, 1), urgent: true}, // they end with the leases
		otherProbes:   prober{lock: make(chan struct{}, 1)},
	}
}

// snapshot returns the counts so far, for a later call of record or failureSince.
func (h *health) snapshot() requestCounts {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.counts
}

// failureSince returns the latest failure if, since the snapshot before, some request has failed and
// none was answered. Otherwise it returns nil.
func (h *health) failureSince(before requestCounts) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	answered := h.counts.answers != before.answers
	failed := h.counts.failures != before.failures
	if failed && !answered {
		return h.lastFailure
	}
	return nil
}

// currentFailure returns the latest failure if the store is known to be down, and otherwise nil. After
// a while without requests that is no longer known.
func (h *health) currentFailure() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.outage == nil || time.Since(h.lastFailureAt) > outageMemory {
		return nil
	}
	return h.lastFailure
}

// lastProgress returns up to when the queues are known to have moved, for a call that began at start.
//
// That is the store's last answer, unless the limiter's requests are failing. Renewals travel apart from them and
// may still succeed. If that counted, the calls of a queue would time out one after another instead of together.
func (h *health) lastProgress(start time.Time) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.isFailingLocked(start) {
		return h.servedAt
	}
	return h.answeredAt
}

// stalledSince returns for how much of the time since start the limiter's requests have not been served. It returns 0
// unless they are failing, because the store may only be slow.
func (h *health) stalledSince(start time.Time) time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.isFailingLocked(start) {
		return 0
	}
	return min(time.Since(start), time.Since(h.servedAt))
}

// isFailingLocked reports whether a request of the limiter has failed since start, and none was served after it.
func (h *health) isFailingLocked(start time.Time) bool {
	return h.failedAt.After(start) && h.failedAt.After(h.servedAt)
}

// recordProgress notes for lastProgress that a request of the limiter has ended with err. Unlike record it
// ends no outage, because a store that answers an Inspect may still take no writes.
func (h *health) recordProgress(err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch now := time.Now(); {
	case err == nil, errors.Is(err, lockerr.ErrHeld):
		h.answeredAt = now
		h.servedAt = now
	case errors.Is(err, context.Canceled), errors.Is(err, lockerr.ErrOverloaded):
		// It says nothing about the store.
	case isOutage(err):
		h.failedAt = now
	case h.outage == nil: // a claim may find a final error without a request, so that is no sign of life during an outage
		h.answeredAt = now
	}
}

// downFor returns how long ago the present outage was noticed, or 0 if the store is up.
func (h *health) downFor() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.outage == nil {
		return 0
	}
	return time.Since(h.outage.start)
}

// record counts a request that has ended with err. An answer ends the outage, and a failure starts
// one. ctx is the request's context, and before is the snapshot from when it was sent.
func (h *health) record(ctx context.Context, before requestCounts, err error) {
	if errors.Is(err, lockerr.ErrOverloaded) {
		return // a Store finds that out without a request, so it says nothing about the server
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if !isOutage(err) {
		h.counts.answers++
		h.answeredAt = time.Now()
		if err == nil || isRefusal(err) { // a claim may find other errors without a request
			h.reportVoteLocked(err == nil)
		}
		if h.outage != nil {
			if h.outage.logged && !h.closed {
				h.reporter.Logger.Info(nodetext.LogAnswersAgain, "node", h.store)
			}
			close(h.outage.over)
			h.outage = nil
		}
		return
	}

	othersAnswered := h.counts.answers != before.answers
	cancelled := errors.Is(ctx.Err(), context.Canceled)
	if othersAnswered || cancelled {
		return // the failure does not show that the store is down
	}
	h.counts.failures++
	h.lastFailure = err
	h.lastFailureAt = time.Now()
	h.reportVoteLocked(false)
	if h.outage == nil {
		h.outage = &outage{start: time.Now(), over: make(chan struct{})}
	}
	if !h.outage.logged && !h.closed && time.Since(h.outage.start) >= confirmOutage {
		h.outage.logged = true
		message := nodetext.LogSilent
		if errors.As(err, new(readOnlyError)) {
			message = nodetext.LogRefuses
		}
		h.reporter.Logger.Warn(message, "node", h.store, "err", rewordTimeout(err, h.logins))
	}
}

// reportVoteLocked tells the Observer if the store has begun or ceased to vote. The caller holds mu.
func (h *health) reportVoteLocked(votes bool) {
	if !h.closed {
		h.reporter.Voting(&h.voter, h.store, votes)
	}
}

// close tells the Observer that the store votes no more.
func (h *health) close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.voter.Votes() {
		h.reportVoteLocked(false)
	}
	h.closed = true
}

// awaitRetry blocks a claim whose request has failed until it may retry. That is when:
//   - the store is up,
//   - the claim is the next probe of p, or
//   - timeout has passed and only a few claims wait, which may each fail for a reason of its own.
//
// In the last two cases it also waits for a Redialer. It returns ctx.Err() if ctx ends first.
func (h *health) awaitRetry(ctx context.Context, p *prober, timeout time.Duration) error {
	h.mu.Lock()
	o := h.outage
	h.mu.Unlock()
	if o == nil {
		return nil
	}
	p.waiting.Add(1)
	defer p.waiting.Add(-1)
	timedOut := time.After(timeout)
	for {
		select {
		case <-o.over:
			return nil
		case p.lock <- struct{}{}:
			err := p.awaitProbeLocked(ctx, o)
			<-p.lock
			if err != nil {
				return err
			}
			return p.awaitDial(ctx, o)
		case <-timedOut:
			if p.waiting.Load() <= maxIsolatedFailures {
				return p.awaitDial(ctx, o)
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// awaitProbeLocked waits until the next probe is due, and schedules the one after it. It returns
// early if the outage o or ctx ends. The caller holds p.lock.
func (p *prober) awaitProbeLocked(ctx context.Context, o *outage) error {
	if delay := time.Until(p.nextProbe); delay > 0 {
		select {
		case <-time.After(delay):
		case <-o.over:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	interval := min(max(time.Since(o.start)/4, minProbeInterval), maxProbeInterval)
	if !p.urgent {
		interval = max(interval, wait.LastingBackoff(time.Since(o.start)))
	}
	p.nextProbe = time.Now().Add(interval)
	return nil
}

// awaitDial waits until a retry would get more than the store's last error. It returns early if the outage o or ctx ends.
func (p *prober) awaitDial(ctx context.Context, o *outage) error {
	if p.redialer == nil {
		return nil
	}
	if delay := time.Until(p.redialer.NextDial()); delay > 0 {
		select {
		case <-time.After(delay):
		case <-o.over:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
