package etcd

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// draw puts the key of a waiter or of a handle under the claim's lease, if it is unchanged and the
// conditions hold. It returns the queue. The key keeps its create revision, and so its place. The
// revision of this write is the token: it is larger than that of every holder before.
func (c *claim) draw(ctx context.Context, e entry, conditions ...clientv3.Cmp) (view, error) {
	if err := c.prepareLease(ctx, e); err != nil {
		return view{}, err
	}
	c.own.stop()
	r := c.record()
	r.Kind = e.kind
	v, err := c.putAndRead(ctx, r.put(e.key, c.lease.id), getAll(c.dir), append(conditions, e.unchanged())...)
	if errors.Is(err, errExpired) { // during an outage
		c.lease = lease{}
		return c.readQueue(ctx)
	}
	return v, err
}

// firstInQueue holds only if no key below dir is older than p, and none keeps the name. The values of
// exclusive claims sort before those of kept keys. With readers in the queue it never holds.
func firstInQueue(dir string, p place) []clientv3.Cmp {
	return []clientv3.Cmp{
		clientv3.Compare(clientv3.CreateRevision(dir), ">", p.created-1).WithPrefix(),
		clientv3.Compare(clientv3.Value(dir), "<", valueStart(kindKept)).WithPrefix(),
	}
}

// prepareLease makes sure that the claim has a lease for the key e.
func (c *claim) prepareLease(ctx context.Context, e entry) error {
	ttl := c.request.TTL
	switch {
	case c.adopted && c.lease.id == 0:
		// The key's life is never shortened: if the answer is lost, the old deadline must hold.
		left, err := c.store.remaining(ctx, e.lease)
		if err != nil {
			return err
		}
		ttl = max(ttl, left)
	case !c.adopted && !c.mayWriteLate && c.lease.halfSpent(): // nobody has renewed it during the wait
		c.store.idle.discard(&c.lease)
	}
	return c.store.ensureLease(ctx, &c.lease, ttl)
}

// outOfOrder returns the claims behind the first that would win with a smaller token. They are
// those of earlier releases, which draw none.
func outOfOrder(claims []entry) (behind []entry) {
	for _, e := range claims[1:] {
		if e.kind != kindForeign && e.modified < claims[0].modified && !e.draws() {
			behind = append(behind, e)
		}
	}
	return behind
}

// renumber writes keys again as they are, and returns the queue. Each needs a revision of its own,
// and so a request. Their order does not matter: the first of them that wins restores it.
func (c *claim) renumber(ctx context.Context, behind []entry) (view, error) {
	err := parallel(ctx, len(behind), fanOut, func(ctx context.Context, i int) error {
		e := behind[i]
		touch := clientv3.OpPut(e.key, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease())
		_, err := c.store.doIf(ctx, touch, append(c.place.exists(), e.unchanged())...)
		return err
	})
	if err != nil {
		return view{}, err
	}
	return c.readQueue(ctx)
}
