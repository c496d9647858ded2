package memstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
)

// claim is an entry and the way to it.
type claim struct {
	*entry
	client  *Client
	request backend.Request
	// adopts is the id of the lease that the claim takes over, if any.
	adopts string
}

// Claim implements driver.Store.
func (c *Client) Claim(r backend.Request, wake func()) driver.Claim {
	return c.Adopt(backend.Handle{}, r, wake)
}

// Adopt implements driver.Mover.
func (c *Client) Adopt(h backend.Handle, r backend.Request, wake func()) driver.Claim {
	c.Claims.Add(1)
	return &claim{&entry{id: rand.Text(), owner: r.Owner, mode: r.Mode, wake: wake}, c, r, h.ID}
}

// Secret implements driver.Mover.
func (*Client) Secret(c driver.Claim) string { return c.(*claim).id }

func (c *claim) makes(m Mistake) bool { return c.client.Mistake == m }

func (c *claim) owns(e *entry) bool { return e == c.entry || e.id == c.adopts }

func (c *claim) Try(ctx context.Context) (driver.Turn, error) {
	return ask(ctx, c.client, "Try", c.request.Name, func(l *lock) (driver.Turn, error) {
		place := c.enter(l)
		if place < 0 {
			return driver.Turn{}, backend.ErrLost
		}
		c.expires = time.Now().Add(c.request.TTL)
		l.foreign = l.foreign && !c.makes(ForeignRemoved)
		if c.token == 0 && c.mayHold(l, place) {
			if c.token = c.client.draw(); c.makes(TokenOnArrival) {
				c.token = c.arrival
			}
		}
		s := l.status()
		again := cmp.Or(s.Remaining, l.line[0].left()) // the first in line may be dead
		if stay := c.client.Stay; c.token == 0 && stay > 0 {
			c.expires, again = time.Now().Add(stay), min(again, stay/3)
		}
		return driver.Turn{Token: c.token, Lasts: c.request.TTL, Again: again, Wait: backend.Wait{
			Position: place - (len(l.line) - s.Waiting), Owner: s.Owner, Readers: s.Readers, Kept: s.Kept, Remaining: s.Remaining,
		}}, nil
	})
}

// enter returns the claim's index in the line, or -1 if its entry has ended.
func (c *claim) enter(l *lock) int {
	place := slices.IndexFunc(l.line, c.owns)
	switch {
	case place < 0 && c.adopts == "" && (c.arrival == 0 || c.makes(PlaceRevived)):
		c.arrival, l.line = c.client.draw(), append(l.line, c.entry)
		return len(l.line) - 1
	case place < 0 || l.line[place].broken:
		return -1
	case l.line[place] != c.entry:
		l.line[place], c.token = c.entry, c.client.draw()
		if c.makes(HandleTwice) {
			c.id = c.adopts
		}
	}
	return place
}

func (c *claim) mayHold(l *lock, place int) bool {
	for i, e := range l.line {
		ahead := i < place && !c.makes(ReadersPass)
		if c.makes(LastFirst) {
			ahead = i > place
		}
		if (ahead || e.token != 0) && (c.mode == backend.Exclusive || e.mode == backend.Exclusive) {
			return c.makes(HeldIgnored)
		}
	}
	return !l.foreign && (l.kept == nil || c.makes(KeptIgnored))
}

// holding sends a request that needs the lease.
func (c *claim) holding(ctx context.Context, request string, do func(*lock)) error {
	return c.client.tell(ctx, request, c.request.Name, func(l *lock) error {
		if c.broken || !slices.Contains(l.line, c.entry) {
			return backend.ErrLost
		}
		do(l)
		return nil
	})
}

func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
	return c.request.TTL, c.holding(ctx, "Renew", func(*lock) { c.expires = time.Now().Add(c.request.TTL) })
}

func (c *claim) Drop(ctx context.Context) error {
	return c.client.tell(ctx, "Drop", c.request.Name, func(l *lock) error {
		if c.token == 0 && c.makes(PlaceStays) || !l.remove(func(e *entry) bool { return c.owns(e) || c.makes(DropUnchecked) }) {
			return backend.ErrLost
		}
		return nil
	})
}

func (c *claim) Keep(ctx context.Context, d time.Duration) error {
	return c.holding(ctx, "Keep", func(l *lock) {
		if l.kept = new(*c.entry); !c.makes(KeptForTheTTL) {
			l.kept.expires = time.Now().Add(d)
		}
	})
}

func (c *claim) Unkeep(ctx context.Context) error {
	return c.client.tell(ctx, "Unkeep", c.request.Name, func(l *lock) error {
		mine := l.kept != nil && l.kept.id == c.id || c.makes(UnkeepUnchecked)
		if mine && (!c.makes(UnkeepNeedsLease) || slices.Contains(l.line, c.entry)) {
			l.kept = nil
			l.wake()
		}
		return nil
	})
}

func (c *claim) Close() { c.client.Claims.Add(-1) }
