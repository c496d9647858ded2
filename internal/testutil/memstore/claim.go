package memstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// claim is a driver.Claim and a driver.Keeper. Its entry is in the name's queue from the first Try on.
type claim struct {
	*entry
	client  *Client
	request contract.Request
	// adopts is the id of the lease that the claim takes over, if any.
	adopts string
}

// Claim implements driver.Store.
func (c *Client) Claim(r contract.Request, wake func()) driver.Claim {
	return c.Adopt(contract.Handle{}, r, wake)
}

// Adopt implements driver.Mover.
func (c *Client) Adopt(h contract.Handle, r contract.Request, wake func()) driver.Claim {
	c.Claims.Add(1)
	e := &entry{id: rand.Text(), maker: c, owner: r.Owner, mode: r.Mode, wake: wake}
	return &claim{entry: e, client: c, request: r, adopts: h.ID}
}

// Secret implements driver.Mover.
func (*Client) Secret(c driver.Claim) string { return c.(*claim).id }

// makes reports whether the store is set to make the mistake m.
func (c *claim) makes(m Mistake) bool { return c.client.Mistake == m }

// owns reports whether e is the claim's entry, or the one that it takes over.
func (c *claim) owns(e *entry) bool { return e == c.entry || e.id == c.adopts }

func (c *claim) Try(ctx context.Context) (driver.Turn, error) {
	return query(ctx, c.client, "Try", c.request.Name, func(l *lock) (driver.Turn, error) {
		place := c.enter(l)
		if place < 0 {
			return driver.Turn{}, lockerr.ErrLost
		}
		c.expires = time.Now().Add(c.request.TTL)
		l.foreign = l.foreign && !c.makes(ForeignRemoved)
		if c.token == 0 && c.mayHold(l, place) {
			c.token = c.client.nextToken()
			if c.makes(TokenOnArrival) {
				c.token = c.arrival
			}
		}
		s := l.status()
		again := cmp.Or(s.Remaining, l.queue[0].remaining()) // the first in the queue may be dead
		if stay := c.client.Stay; c.token == 0 && stay > 0 {
			c.expires = time.Now().Add(stay)
			again = min(again, stay/3)
		}
		holders := len(l.queue) - s.Waiting
		w := backend.Wait{Position: place - holders, Owner: s.Owner, Readers: s.Readers, Kept: s.Kept, Remaining: s.Remaining}
		return driver.Turn{Token: c.token, Lasts: c.request.TTL, Again: again, Wait: w}, nil
	})
}

// enter returns the claim's index in the queue, or -1 if its entry has ended. The first call adds
// the entry, or puts it in the place of the one that the claim takes over.
func (c *claim) enter(l *lock) int {
	place := slices.IndexFunc(l.queue, c.owns)
	mayEnter := c.arrival == 0 || c.makes(PlaceRevived)
	switch {
	case place < 0 && c.adopts == "" && mayEnter:
		c.arrival = c.client.nextToken()
		l.queue = append(l.queue, c.entry)
		return len(l.queue) - 1
	case place < 0 || l.queue[place].broken:
		return -1
	case l.queue[place] != c.entry:
		l.queue[place] = c.entry
		c.token = c.client.nextToken()
		if c.makes(HandleTwice) {
			c.id = c.adopts
		}
	}
	return place
}

// mayHold reports whether nothing is in the way of the claim, which stands at index place.
func (c *claim) mayHold(l *lock, place int) bool {
	for i, e := range l.queue {
		ahead := i < place && !c.makes(ReadersPass)
		if c.makes(LastFirst) {
			ahead = i > place
		}
		comesFirst := ahead || e.token != 0
		conflicts := c.mode == backend.Exclusive || e.mode == backend.Exclusive
		if comesFirst && conflicts {
			return c.makes(HeldIgnored)
		}
	}
	kept := l.kept != nil && !c.makes(KeptIgnored)
	return !l.foreign && !kept
}

// execIfHeld sends a request that needs the lease.
func (c *claim) execIfHeld(ctx context.Context, request string, do func(*lock)) error {
	return c.client.exec(ctx, request, c.request.Name, func(l *lock) error {
		if c.broken || !slices.Contains(l.queue, c.entry) {
			return lockerr.ErrLost
		}
		do(l)
		return nil
	})
}

func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
	return c.request.TTL, c.execIfHeld(ctx, "Renew", func(*lock) { c.expires = time.Now().Add(c.request.TTL) })
}

func (c *claim) Drop(ctx context.Context) error {
	return c.client.exec(ctx, "Drop", c.request.Name, func(l *lock) error {
		if c.token == 0 && !c.request.NoWait && c.makes(PlaceStays) {
			return lockerr.ErrLost
		}
		removed := l.remove(func(e *entry) bool { return c.owns(e) || c.makes(DropUnchecked) })
		if !removed {
			return lockerr.ErrLost
		}
		return nil
	})
}

func (c *claim) KeepUntil(ctx context.Context, end time.Time) error {
	return c.Keep(ctx, time.Until(end))
}

func (c *claim) Keep(ctx context.Context, d time.Duration) error {
	return c.execIfHeld(ctx, "Keep", func(l *lock) {
		l.kept = new(*c.entry)
		if !c.makes(KeptForTheTTL) {
			l.kept.expires = time.Now().Add(d)
		}
	})
}

func (c *claim) Unkeep(ctx context.Context) error {
	return c.client.exec(ctx, "Unkeep", c.request.Name, func(l *lock) error {
		if c.makes(UnkeepNeedsLease) && !slices.Contains(l.queue, c.entry) {
			return nil
		}
		mine := l.kept != nil && l.kept.id == c.id
		if mine || c.makes(UnkeepUnchecked) {
			l.kept = nil
			l.wake()
		}
		return nil
	})
}

func (c *claim) Close() { c.client.Claims.Add(-1) }
