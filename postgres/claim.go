package postgres

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
	"example.com/redlock/fence"
)

const (
	// sweepEvery is how many tries there are to a sweep, which deletes more rows than they can leave.
	sweepEvery = 512
	// A waiter who cannot count on a notification asks after shortPoll, and slows down to longPoll.
	shortPoll, longPoll = 5 * time.Millisecond, 250 * time.Millisecond
	// heartbeat is the longest pause of a waiter. One who misses three is passed over.
	heartbeat = 1500 * time.Millisecond
)

// claim is one row of the table, and a second for a minimum hold.
type claim struct {
	store   *store
	request backend.Request
	id      string
	token   fence.Token // 0 until it has won
	// adopts is the id of a handle's lease, until that is taken over.
	adopts string
	// position is the place in line since moved, which is zero without a place.
	position int
	moved    time.Time
	// unsure tells that a request has got no answer, and may yet arrive.
	unsure bool
}

var _ driver.Keeper = (*claim)(nil)

// answer is what the functions of the schema tell a claim.
type answer struct {
	Token    fence.Token
	Position int
	Holder   *holder
}

func (c *claim) ask(ctx context.Context, sql string) (a answer, err error) {
	err = c.store.ask(ctx, sql, &a)
	_, unsent := errors.AsType[*pgconn.ConnectError](err)
	if _, is := errors.AsType[outage](err); is && !unsent {
		c.unsure = true
	}
	return a, err
}

func (c *claim) Try(ctx context.Context) (driver.Turn, error) {
	a, err := c.ask(ctx, c.trySQL())
	if err != nil {
		return driver.Turn{}, err
	}
	if a.Token != 0 {
		c.token, c.adopts = a.Token, ""
		c.store.listener.remove(c.id)
		return driver.Turn{Token: a.Token, Lasts: c.request.TTL}, nil
	}
	s := a.Holder.status()
	turn := driver.Turn{Wait: backend.Wait{Position: a.Position, Owner: s.Owner, Readers: s.Readers, Kept: s.Kept, Remaining: s.Remaining}}
	if !c.request.NoWait {
		c.store.listener.start()
		turn.Again = c.pause(turn.Wait)
	}
	return turn, nil
}

func (c *claim) trySQL() string {
	r := &c.request
	if c.adopts != "" {
		return call("adopt", r.Name, c.id, r.TTL, r.Owner, r.Mode == backend.Shared, c.adopts)
	}
	sql := call("acquire", r.Name, c.id, r.TTL, r.Owner, r.Mode == backend.Shared, !r.NoWait, !c.moved.IsZero())
	if c.store.tries.Add(1)%sweepEvery == 1 { // the first, because many processes lock only once
		sql += "; " + call("sweep")
	}
	return sql
}

// pause notes the place in line, and returns when to ask again. Nobody notifies of what ends by
// itself: a lease, the place of a dead waiter, or a pin. Without a holder it is one of the last two.
func (c *claim) pause(w backend.Wait) time.Duration {
	if c.moved.IsZero() || w.Position != c.position {
		c.position, c.moved = w.Position, time.Now()
	}
	pause := heartbeat
	if !c.store.listener.hears.Load() {
		pause = max(min(time.Since(c.moved)/4, longPoll), shortPoll*time.Duration(w.Position+1))
	}
	return min(pause, heartbeat, cmp.Or(w.Remaining, longPoll))
}

func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
	a, err := c.ask(ctx, call("renew", c.request.Name, c.id, c.request.TTL))
	if err == nil && a.Token != c.token { // a late Try has made the row anew, after a break
		err = errEnded
	}
	return c.request.TTL, err
}

func (c *claim) Drop(ctx context.Context) error {
	if c.token == 0 && c.moved.IsZero() && c.adopts == "" && !c.unsure { // there never was a row
		return errEnded
	}
	_, err := c.ask(ctx, call("release", c.request.Name, cmp.Or(c.adopts, c.id), c.unsure))
	return err
}

func (c *claim) Close() { c.store.listener.remove(c.id) }

func (c *claim) keptID() string { return c.id + " kept" }

func (c *claim) Keep(ctx context.Context, d time.Duration) error {
	_, err := c.ask(ctx, call("keep", c.request.Name, c.id, c.keptID(), d))
	return err
}

func (c *claim) Unkeep(ctx context.Context) error {
	return c.store.ask(ctx, call("release", c.request.Name, c.keptID(), c.unsure), nil)
}
