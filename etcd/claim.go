package etcd

import (
	"cmp"
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
	"example.com/redlock/fence"
)

// claim is one key, under leases of its own. It is a driver.Claim and a driver.Keeper.
type claim struct {
	store   *store
	request backend.Request
	dir     string
	wake    func()

	// The key comes under lease only by a write that is made when nothing is in its way. Until
	// then it is under waiting, which is short, or under the lease of a handle.
	lease, waiting lease
	// place is zero until the key is known to exist.
	place place
	// waited is the key as it was when the claim last had to wait.
	waited entry
	// adopted tells that the place comes from a handle.
	adopted bool
	// unsure tells that a write has failed. It may arrive late, so the leases serve nobody else.
	unsure bool
	token  int64
	// keeping is the lease of the key that keeps the name.
	keeping      lease
	own, blocker watch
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
	return record{Kind: c.kind(), Draws: true, Owner: c.request.Owner, Since: time.Now().UnixMilli()}
}

func (c *claim) Try(ctx context.Context) (turn driver.Turn, err error) {
	defer func() { c.unsure = c.unsure || err != nil }()
	begun := time.Now()
	v, err := c.look(ctx)
	for err == nil {
		if c.place.created == 0 {
			return c.wait(ctx, v, len(v.claims))
		}
		i, lost := c.find(v.line)
		switch {
		case c.mayStartOver(lost):
			v, err = c.startOver(ctx)
		case lost != nil:
			return turn, lost
		case v.blocker(i, c.kind()) != nil:
			return c.wait(ctx, v, i)
		case c.place.lease != c.lease.id:
			v, err = c.draw(ctx, v.claims[i])
		case len(outOfOrder(v.claims[i:])) > 0:
			v, err = c.renumber(ctx, outOfOrder(v.claims[i:]))
		default:
			turn, err = c.win(ctx, v, i, begun)
			if !c.mayStartOver(err) {
				return turn, err
			}
			v, err = c.startOver(ctx)
		}
	}
	return turn, err
}

// look returns the line with the claim in it, or as the winner. A claim with NoWait stays out if it cannot win.
// Of a handle's line only its own key matters so far.
func (c *claim) look(ctx context.Context) (view, error) {
	switch {
	case c.place.created == 0:
		return c.enter(ctx)
	case c.adopted && c.lease.id == 0:
		return c.store.read(ctx, c.dir, clientv3.OpGet(c.place.key))
	case c.place == c.waited.place && c.waited.kind == exclusive && c.blocker.over(): // it is likely to be first, which saves a read
		return c.draw(ctx, c.waited, firstInLine(c.dir, c.place)...)
	default:
		return c.store.read(ctx, c.dir, getAll(c.dir))
	}
}

// find returns where the claim stands, or why it is lost. It notes a move of the key to the claim's
// lease, whose answer may have been lost. Without a handle nobody else can have moved it.
func (c *claim) find(l line) (int, error) {
	i := l.index(c.place.key)
	if i >= 0 && (!c.adopted || l.claims[i].lease == c.lease.id) {
		if c.adopted && c.place.lease != c.lease.id {
			c.store.idle.discard(&lease{id: c.place.lease}) // that of the handle has no key any more
		}
		c.place.lease = l.claims[i].lease
	}
	return l.find(c.place)
}

// mayStartOver reports whether err says that the key is gone, and the caller need not hear of it:
// etcd was out of reach for longer than a waiter's lease lasts, or the claim has won unawares.
func (c *claim) mayStartOver(err error) bool {
	return isAny(err, errGone, errExpired) && !c.adopted && (c.place.lease == c.lease.id || c.store.tender.lapsed(c.waiting))
}

// startOver enters the line anew.
func (c *claim) startOver(ctx context.Context) (view, error) {
	c.forget()
	return c.enter(ctx)
}

// forget gives up a key that does not exist, and its leases.
func (c *claim) forget() {
	c.Close()
	c.store.idle.discard(&c.lease)
	c.store.idle.discard(&c.waiting)
	c.place = place{}
}

// wait says what is in the way of a claim that stands at i, and watches it.
func (c *claim) wait(ctx context.Context, v view, i int) (driver.Turn, error) {
	s := v.status()
	w := backend.Wait{Position: -1, Owner: s.Owner, Readers: s.Readers, Kept: s.Kept}
	if !c.request.NoWait {
		w.Position = i - len(v.holders())
		c.waited = v.claims[i]
		c.store.tender.tend(c.waiting, c.request.TTL)
		c.watchOwn(v.revision)
		c.watchBlocker(v.blocker(i, c.kind()).place, v.revision)
	}
	var err error
	if c.request.NoWait || w.Kept { // others do without the request that it costs
		w.Remaining, err = c.store.remaining(ctx, v.occupants()[0].lease)
	}
	return driver.Turn{Wait: w}, err
}

// win returns the turn of a claim that stands at i, under its lease. The Try began at begun.
func (c *claim) win(ctx context.Context, v view, i int, begun time.Time) (driver.Turn, error) {
	c.blocker.stop()
	c.store.tender.release(c.waiting.id)
	if !c.unsure {
		c.store.idle.put(&c.waiting)
	}
	c.watchOwn(v.revision)
	if c.lease.stale() {
		if _, err := c.Renew(ctx); err != nil {
			return driver.Turn{}, err
		}
	}
	c.token = v.claims[i].token()
	lasts := min(c.lease.ttl, time.Since(begun)+c.lease.ttl-c.lease.age())
	return driver.Turn{Token: fence.Token(c.token), Lasts: lasts}, nil
}

func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
	r, err := c.store.renewals.Do(ctx, renewal{c.dir, c.place, c.lease.ttl})
	if err := cmp.Or(err, r.err); err != nil {
		return 0, err
	}
	c.lease.renewed = r.sent
	c.watchOwn(r.read.Revision)
	return c.lease.ttl, nil
}

func (c *claim) Drop(ctx context.Context) (err error) {
	c.Close()
	deleted := false
	if c.place.created != 0 {
		conditions := c.place.exists()
		if !c.adopted { // without a handle, nobody can have given the key another lease
			conditions = conditions[:1]
		}
		deleted, err = c.store.deleteIf(ctx, c.place.key, conditions...)
		c.unsure = c.unsure || !deleted
	}
	if deleted && c.adopted && c.place.lease != c.lease.id {
		c.store.idle.discard(&lease{id: c.place.lease})
	}
	switch {
	case err != nil:
	case c.unsure:
		err = cmp.Or(c.store.revoke(ctx, c.lease.id), c.store.revoke(ctx, c.waiting.id))
	default:
		c.store.idle.put(&c.lease)
		c.store.idle.put(&c.waiting)
	}
	if !deleted {
		return cmp.Or(err, errGone)
	}
	return err
}

func (c *claim) Close() {
	c.own.stop()
	c.blocker.stop()
	c.store.tender.release(c.waiting.id)
}
