package etcd

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func (c *claim) Keep(ctx context.Context, d time.Duration) error { return c.keep(ctx, d, 0) }

// KeepUntil also stores the end in the key, because a new leader gives every lease its full time again.
// Otherwise any election during the day would cost a nightly job its next run.
func (c *claim) KeepUntil(ctx context.Context, end time.Time) error {
	return c.keep(ctx, max(time.Until(end), time.Millisecond), end.UnixMilli()+1)
}

// keep writes a second key into the queue, under a lease of d that is not renewed.
func (c *claim) keep(ctx context.Context, d time.Duration, until int64) error {
	if err := c.store.ensureLease(ctx, &c.keeping, d); err != nil {
		return err
	}
	r := c.record()
	r.Kind = kindKept
	r.Draws = false
	r.Token = c.token
	r.Since = c.since
	r.Until = until
	r.Keeper = c.place.created
	unbroken := clientv3.Compare(clientv3.ModRevision(c.place.key), "=", c.token)
	written, err := c.store.doIf(ctx, r.put(c.keptKey(), c.keeping.id), unbroken)
	switch {
	case errors.Is(err, errExpired): // during an outage, which the claim's own lease has outlived
		c.keeping = lease{}
		return c.keep(ctx, d, until)
	case err == nil && !written:
		return errGone
	case err == nil && isShortHold(d, c.keeping):
		c.store.shortHolds.endAfter(c.keptKey(), d)
	}
	return err
}

// timeLeft returns how long the key counts, given that its lease lasts for leaseLeft.
func (e entry) timeLeft(leaseLeft time.Duration) time.Duration {
	if end, dated := e.keptUntil(); dated {
		return max(min(leaseLeft, time.Until(end)), 0)
	}
	return leaseLeft
}

// keptUntil returns the end of a hold that KeepUntil has made.
func (e entry) keptUntil() (end time.Time, dated bool) {
	if e.kind != kindKept {
		return end, false
	}
	until := e.record().Until
	return time.UnixMilli(until), until != 0
}

// hasEndedHold reports whether a key still keeps the name although its end has passed.
func (q queue) hasEndedHold() bool {
	if q.kept == nil {
		return false
	}
	end, dated := q.kept.keptUntil()
	return dated && time.Now().After(end)
}

// removeHold deletes the key of a hold, and returns the queue. The key is named after its lease, so it
// is never that of a later hold.
func (c *claim) removeHold(ctx context.Context, kept *entry) (view, error) {
	if _, err := c.store.deleteIf(ctx, kept.key); err != nil {
		return view{}, err
	}
	return c.readQueue(ctx)
}

func (c *claim) keptKey() string { return keyFor(c.dir, c.keeping.id) }

func (c *claim) Unkeep(ctx context.Context) error {
	err := c.store.revoke(ctx, c.keeping.id)
	if err == nil {
		c.store.shortHolds.forget(c.keptKey())
	}
	return err
}
