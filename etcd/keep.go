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

// keep sets a minimum hold, by writing a second key under a lease that lasts for d and is not renewed.
func (c *claim) keep(ctx context.Context, d time.Duration, until int64) error {
	if err := c.store.ensureLease(ctx, &c.holdLease, d); err != nil {
		return err
	}
	r := c.record()
	r.Kind = kindKept
	r.WritesToken = false
	r.Token = c.token
	r.Since = c.since
	r.Until = until
	r.Keeper = c.place.created
	unbroken := clientv3.Compare(clientv3.ModRevision(c.place.key), "=", c.token)
	written, err := c.store.doIf(ctx, r.put(c.keptKey(), c.holdLease.id), unbroken)
	switch {
	case errors.Is(err, errExpired): // during an outage, which the claim's own lease has outlived
		c.holdLease = lease{}
		return c.keep(ctx, d, until)
	case err == nil && !written:
		return errGone
	case err == nil && isShortHold(d, c.holdLease):
		c.store.shortHolds.endAfter(c.keptKey(), d)
	}
	return err
}

// timeLeft returns how long the key remains in effect, given that its lease lasts for leaseLeft.
func (e entry) timeLeft(leaseLeft time.Duration) time.Duration {
	if end, hasEnd := e.keptUntil(); hasEnd {
		return max(min(leaseLeft, time.Until(end)), 0)
	}
	return leaseLeft
}

// keptUntil returns the end of a hold that KeepUntil has made.
func (e entry) keptUntil() (end time.Time, hasEnd bool) {
	if e.kind != kindKept {
		return end, false
	}
	until := e.record().Until
	return time.UnixMilli(until), until != 0
}

// hasEndedHold reports whether the key of a minimum hold still exists although the hold has ended.
func (q queue) hasEndedHold() bool {
	if q.kept == nil {
		return false
	}
	end, hasEnd := q.kept.keptUntil()
	return hasEnd && time.Now().After(end)
}

// removeHold deletes the key of a hold, and returns the queue. The key is named after its lease, so it cannot belong
// to a later hold.
func (c *claim) removeHold(ctx context.Context, kept *entry) (view, error) {
	if _, err := c.store.deleteIf(ctx, kept.key); err != nil {
		return view{}, err
	}
	return c.readQueue(ctx)
}

func (c *claim) keptKey() string { return keyFor(c.dir, c.holdLease.id) }

func (c *claim) Unkeep(ctx context.Context) error {
	err := c.store.revoke(ctx, c.holdLease.id)
	if err == nil {
		c.store.shortHolds.forget(c.keptKey())
	}
	return err
}
