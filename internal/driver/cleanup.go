package driver

import (
	"context"

	"example.com/redlock/internal/shared/wait"
)

// cleanup is a release that no caller waits for. It takes turns with the others in the worker pool, one
// request at a time. Its first turn goes ahead of the queue, because a round of claims that keep
// failing may take longer than a TTL. A release may still end without a request: if the store answers
// nothing else, or if new releases keep failing faster than workers come free.
//
// Only the goroutine of the current turn uses its fields.
type cleanup struct {
	lease *lease
	drop  requestFunc
	// ctx ends when the claim's TTL is over, or the backend is closed. No turn begins a request after that.
	ctx    context.Context
	cancel context.CancelFunc
	// inOutage is set if the claim's last request has met an outage.
	inOutage bool
	// failures counts the turns that have failed.
	failures int
}

// releaseInBackground retries drop for a TTL and a request timeout, and then closes the claim. inOutage
// is set if the claim's last request has met an outage. The caller must be counted in Backend.inFlight.
func (l *lease) releaseInBackground(drop requestFunc, inOutage bool) {
	b := l.backend
	c := &cleanup{lease: l, drop: drop, inOutage: inOutage}
	c.ctx, c.cancel = context.WithTimeout(b.closed, l.request.TTL+l.requestTimeout())
	b.inFlight.Add(1)
	b.cleanups.add(c.ctx, atFront, c.takeTurn)
}

// takeTurn sends one request. After an outage it backs off, and goes to the end of the queue.
func (c *cleanup) takeTurn() {
	b := c.lease.backend
	timeout := c.lease.requestTimeout()
	if c.inOutage && c.ctx.Err() == nil {
		_ = b.health.awaitRetry(c.ctx, &b.health.otherProbes, timeout) // it fails only if ctx has ended
	}
	if c.ctx.Err() != nil {
		c.finish()
		return
	}
	// The request may outlast c.ctx. If that cut it short, health would take the failure for an outage.
	err := b.limiter.runWithTimeout(b.closed, classRelease, timeout, c.drop)
	if !isOutage(err) {
		c.finish()
		return
	}
	wait.Sleep(c.ctx, backoff(c.failures))
	c.inOutage = true
	c.failures++
	b.cleanups.add(c.ctx, atBack, c.takeTurn)
}

// finish closes the claim, and lets Close go on.
func (c *cleanup) finish() {
	c.cancel()
	c.lease.closeClaim()
	c.lease.backend.inFlight.Done()
}
