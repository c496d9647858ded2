package driver

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/shared/report"
)

// lease is a claim, and its validity once it has won. It has a timer and no goroutine.
type lease struct {
	backend *Backend
	request backend.Request
	claim   watched
	token   fence.Token // set before the caller has the lease
	// quiet keeps the Observer from hearing of the lease.
	quiet bool
	// woken holds one if the claim has asked for a Try or a Renew.
	woken chan struct{}
	// using holds one while a method of claim runs. It is taken before mu.
	using chan struct{}
	// gone runs Release once. released is what came of it.
	gone     sync.Once
	released error

	mu    sync.Mutex  // guards what follows, once the caller has the lease
	timer *time.Timer // nil before. It runs tick, and after a loss the drop.
	// until ends the validity, and expires the lease in the store. next begins a renewal.
	until, expires, next monotime.Instant
	// manual tells that only Extend renews.
	manual bool
	// retrying tells that the last renewal of tick has failed, and none has succeeded since.
	retrying bool
	// cutRenewal ends the renewal that tick has under way, and is nil if there is none.
	cutRenewal func()
	// ended is an ErrLost or ErrReleased once the lease is not held any more.
	ended error
	// trouble is why the last renewal has failed, or nil.
	trouble error
}

func (b *Backend) newLease(r backend.Request, newClaim func(backend.Request, func()) Claim) *lease {
	l := &lease{backend: b, request: r, manual: r.NoRenew, woken: make(chan struct{}, 1), using: make(chan struct{}, 1)}
	l.claim = watched{newClaim(r, l.wake), b.health}
	return l
}

func (b *Backend) now() monotime.Instant {
	if slept := b.clock.Check(); slept > 0 {
		b.report.Suspended(slept)
	}
	return b.clock.Now()
}

func (l *lease) emit(kind backend.EventKind, took time.Duration, err error) {
	if !l.quiet {
		l.backend.report.Event(backend.Event{Kind: kind, Name: l.request.Name, Token: l.token, Took: took, Err: err})
	}
}

// prolong takes in what the store has promised. The time counts from the send: the store starts
// later, so the holder's term ends first.
func (l *lease) prolong(sent monotime.Instant, lasts time.Duration) {
	lasts = min(lasts, l.request.TTL)
	l.expires = max(l.expires, sent.Add(lasts))
	l.until = l.expires.Add(-l.backend.cfg.common.Drift.Margin(l.request.TTL))
	l.next = sent.Add(lasts / 3)
}

// hold begins the life of a lease that was won.
func (l *lease) hold() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.timer = time.AfterFunc(report.WatchEvery, l.tick)
	l.arm()
}

func (l *lease) wake() {
	select {
	case l.woken <- struct{}{}:
	default: // nobody has looked since the last time
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.timer != nil {
		l.arm()
	}
}

// wakeAfter is how long a holder lets a wake rest. One that was meant for the wait costs nothing
// then if the hold is brief.
const wakeAfter = 20 * time.Millisecond

// arm sets the timer of a lease that is held. mu is held.
func (l *lease) arm() {
	if l.ended != nil {
		return
	}
	now := l.backend.clock.Now()
	due := min(l.until, now.Add(report.WatchEvery))
	if l.renews() {
		if len(l.woken) > 0 && !l.retrying { // a store that wakes at every failure must not hasten the retries
			l.next = min(l.next, now.Add(wakeAfter))
		}
		due = min(due, l.next)
	}
	l.backend.clock.StartTimer(due, func(d time.Duration) { l.timer.Reset(d) })
}

func (l *lease) renews() bool {
	return !l.manual && l.cutRenewal == nil && l.backend.closing.Err() == nil
}

// tick ends the lease or renews it. The timer goes on meanwhile, so a store that hangs delays no loss.
func (l *lease) tick() {
	if l.check(nil) != nil {
		return
	}
	l.mu.Lock()
	due := l.renews() && l.backend.now() >= l.next
	ctx, retrying := l.backend.life, l.retrying
	if due {
		ctx, l.cutRenewal = context.WithCancel(ctx)
	}
	l.arm()
	l.mu.Unlock()
	if !due {
		return
	}
	if health := l.backend.health; retrying {
		health.rest(ctx, &health.renewals, l.timeout()) // ctx ends only after the lease
	}
	err := l.Extend(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		now := l.backend.now()
		l.retrying, l.next = true, now.Add(l.retryPause(now))
	}
	l.cutRenewal()
	l.cutRenewal = nil
	l.arm()
}

// retryPause is the pause after a renewal that has failed. It shrinks as the end comes near, but
// not so far that many leases would fill the processor just when their contexts must end. mu is held.
func (l *lease) retryPause(now monotime.Instant) time.Duration {
	return min(max(l.until.Sub(now)/16, l.request.TTL/100, time.Millisecond), time.Second)
}

// check returns why the lease is not held, or nil. If it is held it runs change, unless nil, with mu.
func (l *lease) check(change func()) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ended == nil && l.backend.now() >= l.until {
		l.lose(passed(l.trouble))
	}
	ended := l.ended
	if ended == nil && change != nil {
		change()
	}
	return ended
}

// end stops the work for a lease that is held. A renewal that hangs must not hold up the drop. mu is held.
func (l *lease) end(why error) {
	l.ended = why
	l.timer.Stop()
	if l.cutRenewal != nil {
		time.AfterFunc(grace, l.cutRenewal)
	}
}

// lose ends a lease that is held. mu is held, so Lost gets a goroutine: it may use the lease.
// Nothing is dropped before the lease's time is over, because the holder may still be acting.
func (l *lease) lose(why error) {
	err := l.backend.failure(context.Background(), "hold", l.request.Name, why)
	l.end(err)
	l.emit(backend.EventLost, 0, err)
	var trouble error
	if errors.Is(why, errPassed) && isOutage(l.trouble) {
		trouble = l.trouble
	}
	l.timer = time.AfterFunc(l.expires.Sub(l.backend.now()), func() { _ = l.giveBack(grace, trouble) })
	if l.request.Lost != nil {
		go l.request.Lost(err)
	}
}

// use runs a method of the claim while the lease is held. It calls done, with mu, if the method
// has succeeded in time.
func (l *lease) use(ctx context.Context, method func(context.Context) error, done func()) error {
	err := l.alone(ctx, func() error {
		if err := l.check(nil); err != nil {
			return err
		}
		return method(ctx)
	})
	_ = l.check(func() {
		if errors.Is(err, backend.ErrLost) {
			l.lose(err)
		} else if err == nil {
			done()
		}
	})
	return cmp.Or(l.check(nil), err)
}

// Extend implements backend.Lease.
func (l *lease) Extend(ctx context.Context) error {
	b := l.backend
	begun := b.now()
	err := within(ctx, l.timeout(), l.renew)
	held := l.check(func() { l.trouble = err }) == nil
	err = b.explain(ctx, "extend", l.request.Name, err)
	switch {
	case err == nil:
		l.emit(backend.EventExtended, b.now().Sub(begun), nil)
	case held:
		l.emit(backend.EventExtendFailed, b.now().Sub(begun), err)
	}
	return err
}

// renew is one renewal.
func (l *lease) renew(ctx context.Context) error {
	var lasts time.Duration
	sent := l.backend.now()
	return l.use(ctx, func(ctx context.Context) (err error) {
		select {
		case <-l.woken: // only a request that is sent after a wake answers it
		default:
		}
		lasts, err = l.claim.Renew(ctx)
		return err
	}, func() {
		l.retrying = false
		l.prolong(sent, lasts)
		l.arm()
	})
}

// timeout is how long one request of the lease is waited for.
func (l *lease) timeout() time.Duration { return l.backend.cfg.timeout(l.request.TTL) }

// StopRenewal implements backend.Lease.
func (l *lease) StopRenewal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.manual = true
}

// Token implements backend.Lease.
func (l *lease) Token() fence.Token { return l.token }

// TokenByClock implements backend.Lease. It is about nodes of a quorum.
func (l *lease) TokenByClock() bool { return false }

// Deadline implements backend.Lease.
func (l *lease) Deadline() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.backend.now() // a suspension moves it
	return l.backend.clock.Time(l.until)
}
