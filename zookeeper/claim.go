package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// claim is a driver.Claim. It ties a place to a session, and makes its blocking requests cancellable.
type claim struct {
	store   *store
	request contract.Request
	wake    func()
	place   *place // nil before the first Try, and after Drop
	// queued is set once a Try has succeeded. Until then a new session is as good as the old one.
	queued bool
	// watch wakes the holder for its first Renew.
	watch *time.Timer
}

// briefHold is how long a holder waits before its first Renew, which sets the watch on its node.
const briefHold = 500 * time.Millisecond

// Claim implements driver.Store.
func (s *store) Claim(r contract.Request, wake func()) driver.Claim {
	return &claim{store: s, request: r, wake: wake}
}

// Try implements driver.Claim.
func (c *claim) Try(ctx context.Context) (driver.Turn, error) {
	turn, err := c.tryInSession(ctx)
	if errors.Is(err, errExpired) {
		// A long outage ends with an expired session. The driver would assume that the outage continues, and back off.
		return c.tryInSession(ctx)
	}
	return turn, err
}

// tryInSession returns errExpired if the claim can start over in a new session.
func (c *claim) tryInSession(ctx context.Context) (driver.Turn, error) {
	if r := &c.request; c.place == nil {
		dir, prefix := pathOf(c.store.base, r.Name), c.store.dialect.newPrefix(r.Mode)
		user, err := c.store.useSession(r.TTL, recordSize(dir, prefix), c.wake)
		if err != nil {
			return driver.Turn{}, err
		}
		c.place = &place{sessionUser: user, request: r, dir: dir, prefix: prefix}
		c.store.ownPrefixes.Store(prefix, nil)
	}
	p, sent := c.place, time.Now()
	turn, err := call(ctx, p.sessionUser, func() (driver.Turn, error) {
		turn, err := p.try()
		if err == nil {
			err = c.store.verifyOnce(p)
		}
		if err != nil {
			return driver.Turn{}, err
		}
		return turn, nil
	})
	if err == nil {
		c.queued = true
		p.confirmLogin()
	}
	if !c.queued && errors.Is(err, errExpired) {
		c.forget()
		return turn, err
	}
	if err == nil && turn.Token != 0 {
		c.recordGrant(sent, turn.Lasts)
		c.watch = time.AfterFunc(briefHold, c.wake)
	}
	return turn, lostIfExpired(err)
}

// Renew implements driver.Claim.
func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
	sent := time.Now()
	lasts, err := call(ctx, c.place.sessionUser, c.place.renew)
	if err == nil {
		c.recordGrant(sent, lasts)
		c.place.confirmLogin()
	}
	return lasts, lostIfExpired(err)
}

// Drop implements driver.Claim.
func (c *claim) Drop(ctx context.Context) error {
	if c.place == nil {
		return errGone
	}
	err := c.place.drop(ctx)
	if isGone(err) {
		c.forget()
	}
	return err
}

// Close implements driver.Claim. A node lasts as long as its session, which others keep alive. The
// janitor therefore keeps trying to delete it.
func (c *claim) Close() {
	if c.watch != nil {
		c.watch.Stop()
	}
	if c.place != nil {
		c.store.ownPrefixes.Delete(c.place.prefix)
		c.store.janitor.addOrphan(c.place)
	}
}

// forget discards a place whose node is gone. The next Try makes a new one.
func (c *claim) forget() {
	c.store.ownPrefixes.Delete(c.place.prefix)
	c.store.janitor.finish(c.place)
	c.place = nil
}

// drop calls remove, and waits for it until ctx ends.
func (p *place) drop(ctx context.Context) error {
	if !p.mayExist() {
		return errGone
	}
	_, err := call(ctx, p.sessionUser, func() (any, error) { return nil, p.remove() })
	return lostIfExpired(err)
}

// isGone reports whether err, the result of drop, means that the znode was deleted or already gone.
func isGone(err error) bool { return err == nil || errors.Is(err, lockerr.ErrLost) }

func lostIfExpired(err error) error {
	if errors.Is(err, errExpired) {
		return fmt.Errorf("%w: %v", lockerr.ErrLost, err)
	}
	return err
}
