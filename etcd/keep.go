package etcd

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Keep writes a second key into the queue, under a lease that nobody renews.
func (c *claim) Keep(ctx context.Context, d time.Duration) error {
	if err := c.store.ensureLease(ctx, &c.keeping, d); err != nil {
		return err
	}
	r := c.record()
	r.Kind = kindKept
	r.Draws = false
	r.Token = c.token
	r.Keeper = c.place.created
	unbroken := clientv3.Compare(clientv3.ModRevision(c.place.key), "=", c.token)
	written, err := c.store.doIf(ctx, r.put(c.keptKey(), c.keeping.id), unbroken)
	switch {
	case errors.Is(err, errExpired): // during an outage, which the claim's own lease has outlived
		c.keeping = lease{}
		return c.Keep(ctx, d)
	case err == nil && !written:
		return errGone
	case err == nil && isShortHold(d, c.keeping):
		c.store.shortHolds.endAfter(c.keptKey(), d)
	}
	return err
}

func (c *claim) keptKey() string { return keyFor(c.dir, c.keeping.id) }

func (c *claim) Unkeep(ctx context.Context) error {
	err := c.store.revoke(ctx, c.keeping.id)
	if err == nil {
		c.store.shortHolds.forget(c.keptKey())
	}
	return err
}
