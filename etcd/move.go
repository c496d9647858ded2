package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

func (s *store) Secret(of driver.Claim) string {
	c := of.(*claim)
	return fmt.Sprintf("%s.%x.%x", c.place.key[len(c.dir):], c.place.created, c.place.lease)
}

func (s *store) Adopt(h backend.Handle, r backend.Request, wake func()) driver.Claim {
	c := s.newClaim(r, wake)
	var first, created, lease int64
	if _, err := fmt.Sscanf(h.ID, "%x.%x.%x", &first, &created, &lease); err != nil || created == 0 || lease == 0 {
		created, lease = -1, -1 // the handle of another store matches no key
	}
	c.adopted, c.place = true, place{keyFor(c.dir, first), created, lease}
	return c
}

// takeOver puts the key of a handle under a new lease, and returns the line. The key keeps its
// create revision, and so its place. The revision of this write is the new token.
func (c *claim) takeOver(ctx context.Context) (view, error) {
	for {
		v, err := c.store.read(ctx, c.dir, getAll(c.dir))
		if err != nil {
			return v, err
		}
		if i := v.index(c.place.key); i >= 0 && v.claims[i].lease == c.lease.id {
			c.place.lease = c.lease.id
			return v, nil
		}
		i, err := c.find(v.line)
		if err != nil {
			return v, err
		}
		if err := c.rewrite(ctx, v.claims[i]); errors.Is(err, errExpired) { // the new lease, during an outage
			c.lease = lease{}
		} else if err != nil {
			return v, err
		}
	}
}

// rewrite never shortens the key's life: if the answer is lost, the old deadline must hold.
func (c *claim) rewrite(ctx context.Context, e entry) error {
	left, err := c.store.remaining(ctx, e.lease)
	if err != nil {
		return err
	}
	if err := c.store.ensure(ctx, &c.lease, max(c.request.TTL, left)); err != nil {
		return err
	}
	r := c.record()
	r.Kind = e.kind
	_, err = c.store.doIf(ctx, r.put(e.key, c.lease.id), e.unchanged())
	return err
}

// outOfOrder returns our claims, from the first on whose token would be below that of the one
// before it. There is such a claim only after a takeOver.
func outOfOrder(claims []entry) []entry {
	ours := slices.DeleteFunc(slices.Clone(claims), func(e entry) bool { return e.kind == foreign })
	for i := 1; i < len(ours); i++ {
		if ours[i].modified < ours[i-1].modified {
			return ours[i:]
		}
	}
	return nil
}

// renumber writes the keys behind a winner again as they are, so that their tokens are larger.
// No winner gets its token before that is done. If it dies halfway, the next one does the rest.
func (c *claim) renumber(ctx context.Context, behind []entry) error {
	for _, e := range behind {
		touch := clientv3.OpPut(e.key, "", clientv3.WithIgnoreValue(), clientv3.WithIgnoreLease())
		if _, err := c.store.doIf(ctx, touch, append(c.place.exists(), e.unchanged())...); err != nil {
			return err
		}
	}
	return nil
}
