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
	// A waiter that cannot count on a notification polls after shortPoll, and slows down to longPoll.
	shortPoll = 5 * time.Millisecond
	longPoll  = 250 * time.Millisecond
	// heartbeat is the longest interval between two tries of a waiter. A waiter that misses three is skipped.
	heartbeat = 1500 * time.Millisecond
	// A waiter that logs in for each try waits between shortLoginPoll and longLoginPoll for each place in
	// queue up to its own, and for slowHeartbeat at most.
	shortLoginPoll = 25 * time.Millisecond
	longLoginPoll  = time.Second
	slowHeartbeat  = 3 * time.Second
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
	// position is the claim's position in the queue.
	position int
	// movedAt is when the claim got to position. It is zero until the claim has a place.
	movedAt time.Time
	// pace is how long the queue took to advance by one place, when it last did.
	pace time.Duration
	// unanswered is set once a request has got no answer. It may still reach the server.
	unanswered bool
	// waiting is set while the claim is counted in demand.waiters.
	waiting bool
	// closed is set once it is no longer counted in demand.claims.
	closed bool
}

var _ driver.Keeper = (*claim)(nil)

// answer is the result of one of the schema's functions for a claim.
type answer struct {
	Token    fence.Token
	Position int
	Holder   *holder
	// Busy means that nothing was done, because the batch would have had to wait.
	Busy bool
	// failure is an error of this operation alone.
	failure error
}

// recordErr returns err, and records whether the server may still act on the request.
func (c *claim) recordErr(err error) error {
	if _, is := errors.AsType[outage](err); is && !errors.Is(err, driver.ErrUnsent) {
		c.unanswered = true
	}
	return err
}

// sendBatched sends o in a batch of b. The answer is nil if the lease or the place has ended.
func (c *claim) sendBatched(ctx context.Context, b *driver.Batcher[operation, *answer], o operation) (*answer, error) {
	a, err := b.Do(ctx, o)
	if err != nil && errors.Is(err, ctx.Err()) {
		err = classify(err)
	}
	return a, c.recordErr(err)
}

// sendAlone runs sql outside any batch, under the name's advisory lock. It waits for that lock in short, repeated
// requests, so that giving up costs no connection.
func (c *claim) sendAlone(ctx context.Context, sql string) ([][]byte, error) {
	lock := fmt.Sprintf("SELECT 1 WHERE pg_advisory_xact_lock(%d) IS NULL; ", c.store.schema.key(c.request.Name))
	for {
		rows, err := c.store.runSingle(ctx, kindChange, shortTimeoutSQL+lock+defaultTimeoutSQL+sql)
		if sqlState(err) != queryCanceled {
			return rows, c.recordErr(err)
		}
	}
}

// queryAlone is sendAlone for a statement that returns an answer. A null answer is errEnded: the lease or the place
// has ended.
func (c *claim) queryAlone(ctx context.Context, sql string) (*answer, error) {
	rows, err := c.sendAlone(ctx, sql)
	if err != nil {
		return nil, err
	}
	var a answer
	return &a, decode(first(rows), &a)
}

// sendChange sends a try or a drop in a batch. It sends it again alone if its name was busy, or if the server has
// refused the batch, possibly because of another name.
func (c *claim) sendChange(ctx context.Context, o operation) (*answer, error) {
	o.Key = c.store.schema.key(c.request.Name)
	a, err := c.sendBatched(ctx, c.store.changes, o)
	refused := sqlState(err) != "" && !errors.Is(err, driver.ErrUnsent) && !errors.Is(err, backend.ErrUnfit)
	busy := err == nil && a != nil && a.Busy
	switch {
	case refused || busy:
		a, err = c.queryAlone(ctx, "SELECT "+o.invocation())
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
		c.token = a.Token
		c.adopts = ""
		c.stopWaiting()
		return driver.Turn{Token: a.Token, Lasts: c.request.TTL}, nil
	}
	s := a.Holder.status()
	turn := driver.Turn{Wait: backend.Wait{Position: a.Position, Owner: s.Owner, Readers: s.Readers, Kept: s.Kept, Remaining: s.Remaining}}
	if !c.request.NoWait {
		c.startWaiting()
		c.store.listener.start(ctx)
		turn.Again = c.nextPoll(turn.Wait)
	}
	return turn, nil
}

func (c *claim) try(ctx context.Context) (*answer, error) {
	r := &c.request
	if c.adopts != "" {
		return c.queryAlone(ctx, call("adopt", r.Name, c.id, r.TTL, r.Owner, r.Mode == backend.Shared, c.adopts))
	}
	return c.sendChange(ctx, c.tryOperation())
}

func (c *claim) tryOperation() operation {
	r := &c.request
	o := newOperation(r.Name, c.id, r.TTL)
	o.Owner = hexText(r.Owner)
	o.Shared = r.Mode == backend.Shared
	o.Waits = !r.NoWait
	o.Placed = !c.movedAt.IsZero()
	return o
}

func (c *claim) startWaiting() {
	if !c.waiting {
		c.waiting = true
		c.store.demand.waiters.Add(1)
		c.store.rebalance()
	}
}

func (c *claim) stopWaiting() {
	c.store.listener.remove(c.id)
	if c.waiting {
		c.waiting = false
		c.store.demand.waiters.Add(-1)
		c.store.rebalance()
	}
}

// nextPoll records the position in the queue, and returns when to try again. No notification comes for the things that
// end by themselves: a lease, the place of a dead waiter, or a pin. If w has no holder, one of the last two is
// in the way.
func (c *claim) nextPoll(w backend.Wait) time.Duration {
	if !c.movedAt.IsZero() && w.Position < c.position {
		c.pace = time.Since(c.movedAt) / time.Duration(c.position-w.Position)
	}
	if c.movedAt.IsZero() || w.Position != c.position {
		c.position = w.Position
		c.movedAt = time.Now()
	}
	places := time.Duration(w.Position + 1)
	stalled := time.Since(c.movedAt)
	if c.store.route.pool.savesConnections() {
		return min(max(max(c.pace, stalled)/4, shortLoginPoll)*places, longLoginPoll*places, slowHeartbeat)
	}
	pause := heartbeat
	if !c.store.listener.isListening() {
		pause = max(min(stalled/4, longPoll), shortPoll*places)
	}
	return min(pause, heartbeat, cmp.Or(w.Remaining, longPoll))
}

func (c *claim) Renew(ctx context.Context) (time.Duration, error) {
	o := newOperation(c.request.Name, c.id, c.request.TTL)
	for pause := shortPoll; ; pause = min(2*pause, longPoll) {
		a, err := c.sendBatched(ctx, c.store.renews, o)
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
	if c.token == 0 && c.movedAt.IsZero() && c.adopts == "" && !c.unanswered { // there never was a row
		return errEnded
	}
	o := newOperation(c.request.Name, cmp.Or(c.adopts, c.id), 0)
	o.Drops = true
	o.Mark = c.unanswered
	_, err := c.sendChange(ctx, o)
	return err
}

func (c *claim) Close() {
	if c.closed {
		return
	}
	c.closed = true
	c.stopWaiting()
	left := c.store.demand.claims.Add(-1)
	if left <= 1 { // the pools act only on no claim, or on a lone waiter
		c.store.rebalance()
	}
}

func (c *claim) keptID() string { return c.id + " kept" }

func (c *claim) Keep(ctx context.Context, d time.Duration) error {
	_, err := c.queryAlone(ctx, call("keep", c.request.Name, c.id, c.keptID(), d))
	return err
}

func (c *claim) Unkeep(ctx context.Context) error {
	_, err := c.sendAlone(ctx, call("release", c.request.Name, c.keptID(), c.unanswered))
	return err
}
