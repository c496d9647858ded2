package postgres

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/random"
)

const (
	// shareWait is how long a request waits for a busy connection before another is opened, so that a few
	// claims can share one connection. It does not apply with manyClaims or more.
	shareWait  = 50 * time.Millisecond
	manyClaims = 8
	// The delay after a failed login doubles from minRedial to maxRedial. A lasting outage adds a rest: see rest.go.
	minRedial = 10 * time.Millisecond
	maxRedial = 200 * time.Millisecond
	// fullRedial is the delay if the server has no free connection.
	fullRedial = time.Second
	// maxOvertakes is how many renewals may overtake the first queued request while renewals occupy all
	// links. If the server allows no more connections, a steady stream of renewals would otherwise starve a
	// Release.
	maxOvertakes = 8
)

// poolLimits say how many connections a pool has, and for how long.
type poolLimits struct {
	size int
	// idleTimeout is how long a connection that the pool opened itself may be idle, if there are more than
	// minConns. A crowded server shortens only defaultIdleTimeout, except during a long wait.
	idleTimeout time.Duration
	minConns    int
	// lifetime is the age at which a connection is replaced, or 0 for no limit.
	lifetime time.Duration
	// keepsLast makes the pool keep its last borrowed connection while there are claims, instead of
	// returning it to the application.
	keepsLast bool
}

// pool lends connections to requests, and gives renewals priority. It opens one connection at a time,
// either for a waiting request or to replace suspect connections. Connections that reach their lifetime
// are replaced separately: see aging.
type pool struct {
	poolLimits
	source source
	demand *demand
	// lifeCtx and tasks are those of the poolSet.
	lifeCtx context.Context
	tasks   *tasks
	// usage is the highest connectionLimit.usedShare at the latest count. It is 0 behind a pooler, where closing a
	// connection would free no session.
	usage atomic.Pointer[float64]
	// watchdog may open one more connection, to check a link that is silent.
	watchdog driver.Watchdog

	mu sync.Mutex // guards the fields below, link.idleSince, link.listens, link.retired and linkRequest.overtaken
	// idle holds the links that are not in use, least recently used first.
	idle  []*link
	queue []*linkRequest
	// links counts all links.
	links int
	// ordinary counts the links in use by requests other than renewals.
	ordinary int
	// orphans counts the abandoned requests that are still running. Each reduces the capacity by one.
	orphans int
	// generation grows whenever all links are invalidated. A link of an earlier generation is closed.
	generation int
	// suspicions lists the unresolved suspicions about the current generation, oldest first.
	suspicions []suspicion
	// opening is set while a link is being opened.
	opening bool
	// redial is the delay after the last failed login.
	redial time.Duration
	// notBefore is when that delay is over.
	notBefore time.Time
	// failedLogins counts the logins of grow that have failed.
	failedLogins int
	// failures has the logins that have not led to a usable link, and drops those whose link has worked only briefly.
	failures, drops failureSeries
	aging           aging
	timer           *time.Timer // runs rebalance
}

// link is a connection in a pool: a session and the pool's bookkeeping for it.
type link struct {
	session
	generation int
	created    time.Time
	idleSince  time.Time
	// listens is set once LISTEN was sent on the link.
	listens bool
	// worked is set once the link has served a request.
	worked bool
	// retired is set once the link is closed, or is to be closed as soon as it is idle.
	retired bool

	// The fields below belong to the request that has borrowed the link.

	// counted is set once the sessions were counted on this link: see admission.
	counted bool
	// pooled is set if countSessions found that the link goes through a pooler.
	pooled bool
	// kind is that of the request.
	kind requestKind
	// served is set if the request has got an answer, and the link is still usable. failure is its error if the link is
	// not. Neither is set if the link was not used.
	served  bool
	failure error
}

// linkRequest is a request that waits for a link. Either link or err is set when ready is closed.
type linkRequest struct {
	kind  requestKind
	since time.Time
	ready chan struct{}
	link  *link
	err   error
	// overtaken counts the renewals that overtook this request while it was first in the queue.
	overtaken int
}

// unsent marks the error of a request that was never sent.
type unsent struct{ error }

func (u unsent) Unwrap() []error { return []error{u.error, driver.ErrUnsent} }

// borrow waits for a link. The caller must return it with put.
func (p *pool) borrow(ctx context.Context, k requestKind) (*link, error) {
	if ctx.Err() != nil {
		return nil, unsent{ctx.Err()}
	}
	t := &linkRequest{kind: k, since: time.Now(), ready: make(chan struct{})}
	behindOthers := false // only a wait behind our own requests is queueing; a slow first login is the server's delay
	p.update(func() {
		behindOthers = p.links > len(p.idle)
		p.queue = append(p.queue, t)
	})
	if behindOthers {
		leaveQueue := driver.Queued(ctx)
		defer leaveQueue()
	}
	select {
	case <-t.ready:
		return t.link, t.err
	case <-ctx.Done():
	}
	var late *link
	p.update(func() {
		p.queue = slices.DeleteFunc(p.queue, func(other *linkRequest) bool { return other == t })
		late = t.link
	})
	if late != nil {
		p.put(late, false)
	}
	return nil, unsent{ctx.Err()}
}

// put returns a borrowed link. If invalidate is true, it discards all links of l's generation, because a
// server that has stopped responding or become a standby affects them all.
func (p *pool) put(l *link, invalidate bool) {
	p.update(func() {
		if l.kind != kindRenewal {
			p.ordinary--
		}
		if l.served {
			p.recordAnswer(l)
		}
		if invalidate && l.generation == p.generation {
			p.generation++
		}
		if l.broken() && l.generation == p.generation {
			p.suspectOthers(l)
		}
		l.idleSince = time.Now()
		p.idle = append(p.idle, l)
	})
}

// invalidate makes sure that none of the present links is used again.
func (p *pool) invalidate() { p.update(func() { p.generation++ }) }

// retire makes sure that l is not lent again.
func (p *pool) retire(l *link) { p.update(func() { l.retired = true }) }

// replace invalidates a generation in which one link was dead, because the others probably are too, and
// adds fresh to the new generation. If the generation was already invalidated, fresh is closed.
func (p *pool) replace(generation int, fresh session) {
	p.update(func() {
		if generation == p.generation {
			p.generation++
			generation++
		}
		p.add(fresh, generation)
	})
}

// rebalance lends, opens and closes links according to the current demand.
func (p *pool) rebalance() { p.update(func() {}) }

// update runs do with mu held. Then it closes the links that are unusable, lends links to the queue, and grows
// or shrinks the pool.
func (p *pool) update(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
	now := time.Now()
	p.settleSuspicions(now)
	p.idle = slices.DeleteFunc(p.idle, func(l *link) bool {
		if l.failure != nil || l.broken() {
			p.recordLoss(l)
		}
		bad := l.broken() || l.retired || l.generation != p.generation
		over := bad || p.lifeCtx.Err() != nil
		if over {
			p.end(l, bad)
		}
		return over
	})
	if p.lifeCtx.Err() != nil {
		p.failQueue(p.lifeCtx.Err())
	}
	p.replaceAged(now)
	p.setTimer(min(p.lend(now), p.grow(now), p.shrink(now)))
}

// never is an infinite delay, for which no timer is set.
const never = time.Duration(1<<63 - 1)

// setTimer sets the timer to run rebalance after d, or stops it if d is never.
func (p *pool) setTimer(d time.Duration) {
	switch {
	case d < never && p.timer == nil:
		p.timer = time.AfterFunc(d, p.rebalance)
	case d < never:
		p.timer.Reset(d)
	case p.timer != nil:
		p.timer.Stop()
	}
}

// capacity returns the maximum number of links. It is at least one, because checking whether the orphans
// have finished needs a link.
func (p *pool) capacity() int { return max(p.size-p.orphans, 1) }

// next returns the index of the queued request to serve next, or -1. Renewals have priority, up to
// maxOvertakes, and one link is reserved for them if the capacity is more than one.
func (p *pool) next() int {
	if len(p.queue) > 0 && p.queue[0].overtaken >= maxOvertakes && p.ordinary == 0 {
		return 0
	}
	if i := slices.IndexFunc(p.queue, func(t *linkRequest) bool { return t.kind == kindRenewal }); i >= 0 {
		return i
	}
	if len(p.queue) == 0 || p.ordinary >= max(p.capacity()-1, 1) {
		return -1
	}
	return 0
}

// lend hands idle links to queued requests. It picks the most recently used links, so that the others
// can time out. It returns the delay until it must run again.
func (p *pool) lend(now time.Time) time.Duration {
	if p.opening && len(p.suspicions) > 0 {
		if wait := replacementWait - now.Sub(p.suspicions[0].since); wait > 0 {
			return wait
		}
	}
	for len(p.idle) > 0 {
		i := p.next()
		if i < 0 {
			break
		}
		if i > 0 {
			p.queue[0].overtaken++
		}
		t := p.queue[i]
		last := len(p.idle) - 1
		t.link = p.idle[last]
		p.idle = p.idle[:last]
		p.queue = slices.Delete(p.queue, i, i+1)
		t.link.kind, t.link.served = t.kind, false
		if t.kind != kindRenewal {
			p.ordinary++
		}
		close(t.ready)
	}
	return never
}

// grow opens a link if one is needed. It returns the delay until it must run again.
func (p *pool) grow(now time.Time) time.Duration {
	i := p.next()
	replaces := len(p.suspicions) > 0
	needed := replaces || (i >= 0 && p.links < p.capacity())
	if !needed || p.opening || p.lifeCtx.Err() != nil {
		return never
	}
	wait := p.notBefore.Sub(now)
	if !replaces && p.links > 0 {
		wait = max(wait, p.growDelay(p.queue[i])-now.Sub(p.queue[i].since))
	}
	if wait = max(wait, p.rest(now)); wait > 0 {
		return wait
	}
	p.opening = true
	generation := p.generation
	p.tasks.start(func() {
		s, err := p.source(p.lifeCtx)
		if serverAnswered(err) {
			p.awaitLastChance()
		}
		p.update(func() { p.opened(s, generation, now, err) })
	})
	return never
}

// growDelay returns how long t waits for a busy link before another is opened. A crowded server does not
// delay renewals.
func (p *pool) growDelay(t *linkRequest) (delay time.Duration) {
	if p.demand.claims.Load() < manyClaims {
		delay = shareWait
	}
	if t.kind != kindRenewal {
		delay += crowdedShareWait - p.shorten(crowdedShareWait)
	}
	return delay
}

// opened records the result of a login that began in the given generation, at the given time.
func (p *pool) opened(s session, generation int, began time.Time, err error) {
	p.opening = false
	if err != nil {
		p.failedLogins++
		p.recordFailure(began, err, false)
	}
	p.settleSuspicions(time.Now())
	if err == nil {
		p.redial = 0
		if len(p.suspicions) > 0 && generation == p.generation {
			p.generation++
			generation++
		}
		p.add(s, generation)
		return
	}
	p.redial = min(max(2*p.redial, minRedial), maxRedial)
	if sqlState(err) == tooManyConnections {
		p.redial = fullRedial
	}
	p.notBefore = time.Now().Add(p.redial/2 + random.N(p.redial))
	if !p.canServeQueue() {
		p.failQueue(err)
	}
}

// canServeQueue reports whether a queued request may take an idle link, or can wait for a link that is not overdue.
func (p *pool) canServeQueue() bool {
	lent := p.links - len(p.idle)
	return (len(p.idle) > 0 && p.next() >= 0) || lent > len(p.suspicions)
}

// add makes a new session an idle link.
func (p *pool) add(s session, generation int) {
	now := time.Now()
	p.links++
	p.idle = append(p.idle, &link{session: s, generation: generation, created: now, idleSince: now})
}

// failQueue fails all queued requests with err.
func (p *pool) failQueue(err error) {
	for _, t := range p.queue {
		t.err = unsent{err}
		close(t.ready)
	}
	p.queue = nil
}

// shrink closes the links that have been idle for too long. It returns the delay until it must run again.
func (p *pool) shrink(now time.Time) time.Duration {
	again, idle := never, len(p.idle)
	p.idle = slices.DeleteFunc(p.idle, func(l *link) bool {
		limit := p.maxIdle(l, idle)
		if limit == never {
			return false
		}
		left := limit - now.Sub(l.idleSince)
		if left > 0 {
			again = min(again, left)
			return false
		}
		p.end(l, false)
		idle--
		return true
	})
	return again
}

// maxIdle returns how long l may stay unused, if the given number of links are idle.
func (p *pool) maxIdle(l *link, idle int) time.Duration {
	_, own := l.session.(*ownSession)
	// Claims need one working link. Links that are in use or suspect do not count, because they may never be
	// usable again.
	lastOne := idle-len(p.suspicions) <= 1 && p.demand.claims.Load() > 0
	listening := l.listens && p.demand.waiters.Load() > 0
	needed := lastOne || listening
	if !own {
		// A borrowed connection goes back to the application as soon as possible.
		if needed && p.keepsLast {
			return never
		}
		return 0
	}
	switch {
	case p.savesConnections():
		return crowdedIdleTimeout
	case needed || p.links <= p.minConns:
		return never
	case p.idleTimeout != defaultIdleTimeout: // the user may have chosen it because a later login would fail
		return p.idleTimeout
	}
	return max(p.shorten(defaultIdleTimeout), minIdleTimeout)
}

func (p *pool) end(l *link, discard bool) {
	p.links--
	l.retired = true
	p.tasks.start(func() { l.end(discard) })
}
