package etcd

import (
	"cmp"
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
	"example.com/redlock/fence"
)

// claim is one key under a lease of its own. It is a driver.Claim and a driver.Keeper.
type claim struct {
	store   *store
	request backend.Request
	dir     string
	wake    func()

	lease lease
	// place is zero until the key is known to exist.
	place place
	// adopted tells that the place comes from a handle.
	adopted bool
	// unsure tells that a request has failed. It may arrive late, so the lease serves nobody else.
	unsure bool
	token  int64
	// keeping is the lease of the key that keeps the name.
	keeping          lease
	own, predecessor watch
}

func (s *store) Claim(r backend.Request, wake func()) driver.Claim { return s.newClaim(r, wake) }

func (s *store) newClaim(r backend.Request, wake func()) *claim {
	return &claim{store: s, request: r, dir: s.dir(r.Name), wake: wake}
}

func (c *claim) kind() string {
	if c.request.Mode == backend.Shared {
		return shared
	}
	return exclusive
}

func (c *claim) record() record {
	return record{Kind: c.kind(), Owner: c.request.Owner, Since: time.Now().UnixMilli()}
}

func (c *claim) Try(ctx context.Context) (turn driver.Turn, err error) {
	defer func() { c.unsure = c.unsure || err != nil }()
	for begun := time.Now(); ; {
		v, err := c.look(ctx)
		if err != nil {
			return turn, err
		}
		if c.place.created == 0 {
			return c.wait(ctx, v, len(v.claims))
		}
		i, err := c.confirm(ctx, v, c.lease.stale())
		if err != nil {
			return turn, err
		}
		if v.blocker(i, c.kind()) != nil {
			return c.wait(ctx, v, i)
		}
		c.predecessor.stop()
		behind := outOfOrder(v.claims[i:])
		if len(behind) == 0 {
			c.token = v.claims[i].token()
			return driver.Turn{Token: fence.Token(c.token), Lasts: c.lasts(begun)}, nil
		}
		if err := c.renumber(ctx, behind); err != nil {
			return turn, err
		}
	}
}

// lasts returns how long the lease lasts from begun on.
func (c *claim) lasts(begun time.Time) time.Duration {
	return min(c.lease.ttl, time.Since(begun)+c.lease.ttl-c.lease.age())
}

// look returns the line with the claim in it. A claim with NoWait stays out if it cannot win.
func (c *claim) look(ctx context.Context) (view, error) {
	switch {
	case c.place.lease != c.lease.id && c.adopted:
		return c.takeOver(ctx)
	case c.place.created != 0:
		return c.store.read(ctx, c.dir, getAll(c.dir))
	case c.lease.id == 0:
		c.lease = c.store.idle.take(c.request.TTL)
	}
	for queue := !c.request.NoWait; ; {
		if err := c.store.ensure(ctx, &c.lease, c.request.TTL); err != nil {
			return view{}, err
		}
		switch v, err := c.join(ctx, queue); {
		case errors.Is(err, errExpired): // in the pool, or during an outage: no place is lost
			c.lease = lease{}
		case err != nil || c.place.created != 0 || v.blocker(len(v.claims), c.kind()) != nil:
			return v, err
		default:
			queue = true
		}
	}
}

// join writes the key if there is no other. With queue it writes it behind the others, too.
func (c *claim) join(ctx context.Context, queue bool) (view, error) {
	key, r := keyFor(c.dir, c.lease.id), c.record()
	alone, crowded := []clientv3.Op{r.put(key, c.lease.id)}, []clientv3.Op(nil)
	if queue {
		r.Queued = true
		crowded = append(crowded, clientv3.OpTxn([]clientv3.Cmp{createdAt(key, 0)}, []clientv3.Op{r.put(key, c.lease.id)}, nil))
	}
	v := view{sent: time.Now()}
	answer, err := c.store.do(ctx, clientv3.OpTxn([]clientv3.Cmp{createdAt(c.dir, 0).WithPrefix()}, alone, append(crowded, getAll(c.dir))))
	if err != nil {
		return v, err
	}
	txn := answer.Txn()
	if v.header = txn.Header; txn.Succeeded {
		v.claims = []entry{{place{key, v.header.Revision, c.lease.id}, r.Kind, nil, v.header.Revision}}
	} else {
		v.line = newLine(c.dir, txn.Responses[len(crowded)].GetResponseRange().Kvs)
	}
	if i := v.index(key); i >= 0 {
		c.place = v.claims[i].place
	}
	return v, nil
}

// find returns where the claim stands, or why it is lost.
func (c *claim) find(l line) (int, error) {
	switch i := l.index(c.place.key); {
	case i < 0 || l.claims[i].place != c.place:
		return 0, errGone
	case l.claims[i].record().Broken:
		return 0, errBroken
	default:
		return i, nil
	}
}

// confirm is find. It then watches the claim's key, and renews its lease if asked to.
func (c *claim) confirm(ctx context.Context, v view, renew bool) (int, error) {
	i, err := c.find(v.line)
	if err != nil {
		return 0, err
	}
	c.own.follow(c, c.place.key, v.header.Revision, ownWatchAfter)
	if renew {
		err = c.store.keepAlive(ctx, &c.lease, v)
	}
	return i, err
}

// wait says what is in the way of a claim that stands at i, and watches it.
func (c *claim) wait(ctx context.Context, v view, i int) (driver.Turn, error) {
	s := v.status()
	w := backend.Wait{Position: -1, Owner: s.Owner, Readers: s.Readers, Kept: s.Kept}
	if !c.request.NoWait {
		w.Position = i - len(v.holders())
		c.predecessor.follow(c, v.blocker(i, c.kind()).key, v.header.Revision, 0)
	}
	var err error
	if c.request.NoWait || w.Kept { // others do without the request that it costs
		w.Remaining, err = c.store.remaining(ctx, v.occupants()[0].lease)
	}
	return driver.Turn{Wait: w}, err
}

func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
	v, err := c.store.read(ctx, c.dir, clientv3.OpGet(c.place.key))
	if err == nil {
		_, err = c.confirm(ctx, v, true)
	}
	c.unsure = c.unsure || err != nil
	return c.lease.ttl, err
}

func (c *claim) Drop(ctx context.Context) (err error) {
	c.Close()
	deleted := false
	if c.place.created != 0 {
		conditions := c.place.exists()
		if !c.adopted { // without a handle, nobody can have given the key another lease
			conditions = conditions[:1]
		}
		deleted, err = send(ctx, c.store.cluster, func(ctx context.Context, l *link) (bool, error) {
			answer, err := l.kv.Do(ctx, clientv3.OpTxn(conditions, []clientv3.Op{clientv3.OpDelete(c.place.key)}, nil))
			return err == nil && answer.Txn().Succeeded, err
		})
		c.unsure = c.unsure || !deleted
	}
	switch {
	case err != nil:
	case c.unsure:
		err = c.store.revoke(ctx, c.lease.id)
	case c.lease.id != 0:
		c.store.idle.put(c.lease)
		c.lease = lease{}
	}
	if !deleted {
		return cmp.Or(err, errGone)
	}
	return err
}

func (c *claim) Close() {
	c.own.stop()
	c.predecessor.stop()
}
