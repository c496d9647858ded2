package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/driver"
	"example.com/redlock/fence"
)

const (
	// A waiter who cannot count on a notification asks after shortPoll, and slows down to longPoll.
	shortPoll, longPoll = 5 * time.Millisecond, 250 * time.Millisecond
	// heartbeat is the longest pause of a waiter. One who misses three is passed over.
	heartbeat = 1500 * time.Millisecond
	// A waiter who logs in for each try pauses from shortVisit to longVisit for each place in line up to
	// its own, and for slowHeartbeat at most.
	shortVisit, longVisit, slowHeartbeat = 25 * time.Millisecond, time.Second, 3 * time.Second
)

var errRowLocked = errors.New("another transaction has locked the lease's row")

// claim is one row of the table, and a second for a minimum hold.
type claim struct {
	store   *store
	request backend.Request
	id      string
	token   fence.Token // 0 until it has won
	// adopts is the id of a handle's lease, until that is taken over.
	adopts string
	// position is the place in line since moved, which is zero without a place. pace is how long the
	// line has taken for each place before that.
	position int
	moved    time.Time
	pace     time.Duration
	// unsure tells that a request has got no answer, and may yet arrive.
	unsure bool
	// waiting and closed tell how the claim is counted in the store's demand.
	waiting, closed bool
}

var _ driver.Keeper = (*claim)(nil)

// answer is what the functions of the schema tell a claim.
type answer struct {
	Token    fence.Token
	Position int
	Holder   *holder
	// Busy tells that nothing was done, because the batch would have had to wait.
	Busy bool
	// failure is an error of this order alone.
	failure error
}

// note returns err, and remembers if the server may still act on the request.
func (c *claim) note(err error) error {
	if _, is := errors.AsType[outage](err); is && !errors.Is(err, driver.ErrUnsent) {
		c.unsure = true
	}
	return err
}

// batched returns the answer to o, which is nil if the lease or the place has ended.
func (c *claim) batched(ctx context.Context, b *driver.Batcher[order, *answer], o order) (*answer, error) {
	a, err := b.Do(ctx, o)
	if err != nil && errors.Is(err, ctx.Err()) {
		err = classify(err)
	}
	return a, c.note(err)
}

// alone runs sql by itself. It waits for the name's lock again and again, and each time briefly.
func (c *claim) alone(ctx context.Context, sql string) ([][]byte, error) {
	lock := fmt.Sprintf("SELECT 1 WHERE pg_advisory_xact_lock(%d) IS NULL; ", c.store.schema.key(c.request.Name))
	for {
		rows, err := c.store.single(ctx, change, briefly+lock+atLeisure+sql)
		if sqlState(err) != queryCanceled {
			return rows, c.note(err)
		}
	}
}

// ask is alone for a statement whose answer is null if the lease or the place has ended.
func (c *claim) ask(ctx context.Context, sql string) (*answer, error) {
	rows, err := c.alone(ctx, sql)
	if err != nil {
		return nil, err
	}
	var a answer
	return &a, decode(first(rows), &a)
}

// change carries out a try or a drop in a batch. It goes alone if its name is busy, or if the
// server has refused the batch, which may be over another name.
func (c *claim) change(ctx context.Context, o order) (*answer, error) {
	o.Key = c.store.schema.key(c.request.Name)
	a, err := c.batched(ctx, c.store.changes, o)
	refused := sqlState(err) != "" && !errors.Is(err, driver.ErrUnsent) && !errors.Is(err, backend.ErrUnfit)
	switch {
	case refused || err == nil && a != nil && a.Busy:
		a, err = c.ask(ctx, "SELECT "+o.invocation())
		if refused && o.Drops && errors.Is(err, errEnded) { // an earlier transaction of the batch may have done it
			return a, nil
		}
	case err == nil && a == nil:
		return nil, errEnded
	}
	return a, err
}

func (c *claim) Try(ctx context.Context) (driver.Turn, error) {
	a, err := c.try(ctx)
	if err != nil {
		return driver.Turn{}, err
	}
	if a.Token != 0 {
		c.token, c.adopts = a.Token, ""
		c.stopWaiting()
		return driver.Turn{Token: a.Token, Lasts: c.request.TTL}, nil
	}
	s := a.Holder.status()
	turn := driver.Turn{Wait: backend.Wait{Position: a.Position, Owner: s.Owner, Readers: s.Readers, Kept: s.Kept, Remaining: s.Remaining}}
	if !c.request.NoWait {
		c.startWaiting()
		c.store.listener.start(ctx)
		turn.Again = c.pause(turn.Wait)
	}
	return turn, nil
}

func (c *claim) try(ctx context.Context) (*answer, error) {
	r := &c.request
	if c.adopts != "" {
		return c.ask(ctx, call("adopt", r.Name, c.id, r.TTL, r.Owner, r.Mode == backend.Shared, c.adopts))
	}
	return c.change(ctx, c.tryOrder())
}

func (c *claim) tryOrder() order {
	r := &c.request
	o := newOrder(r.Name, c.id, r.TTL)
	o.Owner, o.Shared, o.Waits, o.Placed = hexText(r.Owner), r.Mode == backend.Shared, !r.NoWait, !c.moved.IsZero()
	return o
}

func (c *claim) startWaiting() {
	if !c.waiting {
		c.waiting = true
		c.store.demand.waiters.Add(1)
		c.store.review()
	}
}

func (c *claim) stopWaiting() {
	c.store.listener.remove(c.id)
	if c.waiting {
		c.waiting = false
		c.store.demand.waiters.Add(-1)
		c.store.review()
	}
}

// pause notes the place in line, and returns when to ask again. Nobody notifies of what ends by
// itself: a lease, the place of a dead waiter, or a pin. Without a holder it is one of the last two.
func (c *claim) pause(w backend.Wait) time.Duration {
	if !c.moved.IsZero() && w.Position < c.position {
		c.pace = time.Since(c.moved) / time.Duration(c.position-w.Position)
	}
	if c.moved.IsZero() || w.Position != c.position {
		c.position, c.moved = w.Position, time.Now()
	}
	places, still := time.Duration(w.Position+1), time.Since(c.moved)
	if c.store.route.pool.frugal() {
		return min(max(max(c.pace, still)/4, shortVisit)*places, longVisit*places, slowHeartbeat)
	}
	pause := heartbeat
	if !c.store.listener.hears() {
		pause = max(min(still/4, longPoll), shortPoll*places)
	}
	return min(pause, heartbeat, cmp.Or(w.Remaining, longPoll))
}

func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
	o := newOrder(c.request.Name, c.id, c.request.TTL)
	for pause := shortPoll; ; pause = min(2*pause, longPoll) {
		a, err := c.batched(ctx, c.store.renews, o)
		switch {
		case err != nil:
			return 0, err
		case a == nil:
			return 0, errEnded
		case a.failure != nil:
			return 0, a.failure
		case !a.Busy && a.Token != c.token: // a late Try has made the row anew, after a break
			return 0, errEnded
		case !a.Busy:
			return c.request.TTL, nil
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return 0, classify(errRowLocked)
		}
	}
}

func (c *claim) Drop(ctx context.Context) error {
	if c.token == 0 && c.moved.IsZero() && c.adopts == "" && !c.unsure { // there never was a row
		return errEnded
	}
	o := newOrder(c.request.Name, cmp.Or(c.adopts, c.id), 0)
	o.Drops, o.Mark = true, c.unsure
	_, err := c.change(ctx, o)
	return err
}

func (c *claim) Close() {
	if c.closed {
		return
	}
	c.closed = true
	c.stopWaiting()
	left := c.store.demand.claims.Add(-1)
	if left <= 1 { // the pools go by none, and by a lone waiter
		c.store.review()
	}
}

func (c *claim) keptID() string { return c.id + " kept" }

func (c *claim) Keep(ctx context.Context, d time.Duration) error {
	_, err := c.ask(ctx, call("keep", c.request.Name, c.id, c.keptID(), d))
	return err
}

func (c *claim) Unkeep(ctx context.Context) error {
	_, err := c.alone(ctx, call("release", c.request.Name, c.keptID(), c.unsure))
	return err
}
