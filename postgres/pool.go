package postgres

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/driver"
)

const (
	// shareWait is how long a request waits for a busy connection before another is opened. So a few
	// claims make do with one. From manyClaims on nobody waits.
	shareWait  = 50 * time.Millisecond
	manyClaims = 8
	// briefIdle is how long a lone waiter keeps its connection on a server that is crowded.
	briefIdle = 20 * time.Millisecond
	// The pause after a failed login doubles from minRedial to maxRedial. It is fullRedial at once if
	// the server is full.
	minRedial, maxRedial, fullRedial = 10 * time.Millisecond, 200 * time.Millisecond, time.Second
)

// demand counts the claims of a store that are open, and those of them that stand in line.
type demand struct{ claims, waiters atomic.Int64 }

// terms say how many connections a pool has, and for how long.
type terms struct {
	size int
	// idle is how long a connection of its own stays unused, if there are more than least. lifetime is
	// how long one is used, if above 0.
	idle, lifetime time.Duration
	least          int
	// keeps tells that the last connection stays while there are claims, although it is borrowed.
	keeps bool
}

// pool lends connections, to renewals first. It opens one at a time, and none without a request.
type pool struct {
	terms
	source source
	demand *demand
	// life ends all requests and logins. tasks are the goroutines.
	life  context.Context
	tasks *tasks
	// crowded tells that Redlock has more than its share of the server's connections.
	crowded atomic.Bool

	mu sync.Mutex // guards what follows, link.rested and link.listens
	// spare are the links that are not lent, the longest unused first.
	spare []*link
	queue []*ticket
	// links counts all. ordinary counts those lent to anything but renewals.
	links, ordinary int
	// withheld is how many places are taken by requests that were given up, and still run.
	withheld int
	// era counts the times that all links were distrusted.
	era     int
	opening bool
	// redial is the pause after the last failed login, which is over at notBefore.
	redial    time.Duration
	notBefore time.Time
	timer     *time.Timer // runs review
}

// link is a session of a pool.
type link struct {
	session
	era          int
	born, rested time.Time
	listens      bool
	// Who has borrowed the link may use these. counted tells that a census was taken on it, and pooled
	// that this has found a pooler in between.
	counted, pooled bool
	renews          bool
}

// ticket is a request that waits for a link. link or err is set when ready is closed.
type ticket struct {
	renews bool
	since  time.Time
	ready  chan struct{}
	link   *link
	err    error
}

// unsent is the failure of a request that has not left.
type unsent struct{ error }

func (u unsent) Unwrap() []error { return []error{u.error, driver.ErrUnsent} }

// take returns a link, which must be given back.
func (p *pool) take(ctx context.Context, renews bool) (*link, error) {
	if ctx.Err() != nil {
		return nil, unsent{ctx.Err()}
	}
	t := &ticket{renews: renews, since: time.Now(), ready: make(chan struct{})}
	p.change(func() { p.queue = append(p.queue, t) })
	select {
	case <-t.ready:
		return t.link, t.err
	case <-ctx.Done():
	}
	var late *link
	p.change(func() {
		p.queue = slices.DeleteFunc(p.queue, func(other *ticket) bool { return other == t })
		late = t.link
	})
	if late != nil {
		p.giveBack(late, false)
	}
	return nil, unsent{ctx.Err()}
}

// giveBack ends a loan. With distrust no present link is used again: a server that has fallen
// silent or become a standby has done so for all.
func (p *pool) giveBack(l *link, distrust bool) {
	p.change(func() {
		if !l.renews {
			p.ordinary--
		}
		if distrust && l.era == p.era {
			p.era++
		}
		l.rested = time.Now()
		p.spare = append(p.spare, l)
	})
}

func (p *pool) distrust() { p.change(func() { p.era++ }) }

func (p *pool) review() { p.change(func() {}) }

// change runs do with mu, and then does whatever is due.
func (p *pool) change(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
	now := time.Now()
	p.spare = slices.DeleteFunc(p.spare, func(l *link) bool {
		bad := l.broken() || l.era != p.era
		over := bad || p.life.Err() != nil || p.lifetime > 0 && l.counted && now.Sub(l.born) > p.lifetime
		if over {
			p.end(l, bad)
		}
		return over
	})
	if p.life.Err() != nil {
		p.refuse(p.life.Err())
	}
	p.lend()
	p.wakeIn(min(p.grow(now), p.shrink(now)))
}

// never is a time that needs no timer.
const never = time.Duration(1<<63 - 1)

func (p *pool) wakeIn(d time.Duration) {
	switch {
	case d < never && p.timer == nil:
		p.timer = time.AfterFunc(d, p.review)
	case d < never:
		p.timer.Reset(d)
	case p.timer != nil:
		p.timer.Stop()
	}
}

// room is how many links there may be. One is always allowed, to see whether the withheld places are free.
func (p *pool) room() int { return max(p.size-p.withheld, 1) }

// next returns the index of the ticket whose turn it is, or -1. The last place is left to renewals.
func (p *pool) next() int {
	if i := slices.IndexFunc(p.queue, func(t *ticket) bool { return t.renews }); i >= 0 {
		return i
	}
	if len(p.queue) == 0 || p.ordinary >= max(p.room()-1, 1) {
		return -1
	}
	return 0
}

// lend hands out the links that were used last, so that the others can go.
func (p *pool) lend() {
	for i := p.next(); i >= 0 && len(p.spare) > 0; i = p.next() {
		t, last := p.queue[i], len(p.spare)-1
		t.link, p.spare = p.spare[last], p.spare[:last]
		p.queue = slices.Delete(p.queue, i, i+1)
		t.link.renews = t.renews
		if !t.renews {
			p.ordinary++
		}
		close(t.ready)
	}
}

// grow opens a link if one is needed. It returns when to look again.
func (p *pool) grow(now time.Time) time.Duration {
	i := p.next()
	if i < 0 || p.opening || p.links >= p.room() {
		return never
	}
	wait := p.notBefore.Sub(now)
	if p.links > 0 && p.demand.claims.Load() < manyClaims {
		wait = max(wait, shareWait-now.Sub(p.queue[i].since))
	}
	if wait > 0 {
		return wait
	}
	p.opening = true
	era := p.era
	p.tasks.start(func() {
		s, err := p.source(p.life)
		p.change(func() { p.opened(s, era, err) })
	})
	return never
}

func (p *pool) opened(s session, era int, err error) {
	now := time.Now()
	p.opening = false
	if err == nil {
		p.links++
		p.redial = 0
		p.spare = append(p.spare, &link{session: s, era: era, born: now, rested: now})
		return
	}
	p.redial = min(max(2*p.redial, minRedial), maxRedial)
	if sqlState(err) == tooManyConnections {
		p.redial = fullRedial
	}
	p.notBefore = now.Add(p.redial/2 + rand.N(p.redial))
	if p.links == 0 { // otherwise the requests share what there is
		p.refuse(err)
	}
}

func (p *pool) refuse(err error) {
	for _, t := range p.queue {
		t.err = unsent{err}
		close(t.ready)
	}
	p.queue = nil
}

// shrink ends the links that have rested for long enough. It returns when to look again.
func (p *pool) shrink(now time.Time) time.Duration {
	again := never
	p.spare = slices.DeleteFunc(p.spare, func(l *link) bool {
		rest := p.rest(l)
		if rest == never {
			return false
		}
		left := rest - now.Sub(l.rested)
		if left > 0 {
			again = min(again, left)
			return false
		}
		p.end(l, false)
		return true
	})
	return again
}

// rest returns how long l may stay unused.
func (p *pool) rest(l *link) time.Duration {
	_, own := l.session.(*ownSession)
	needed := p.links == 1 && p.demand.claims.Load() > 0 || l.listens && p.demand.waiters.Load() > 0
	switch {
	case own && p.frugal():
		return briefIdle
	case needed && (own || p.keeps), own && p.links <= p.least:
		return never
	case own:
		return p.idle
	}
	return 0
}

// frugal tells that the store is a lone waiter, as a command is, on a server that has enough of those.
func (p *pool) frugal() bool {
	return p.crowded.Load() && p.demand.claims.Load() == 1 && p.demand.waiters.Load() == 1
}

func (p *pool) end(l *link, discard bool) {
	p.links--
	p.tasks.start(func() { l.end(discard) })
}
