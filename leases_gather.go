package redlock

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/overload"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

const (
	// While a caller waits for a lock, it keeps its other locks for patientTrips round trips, within these bounds. With
	// less patience it would step back (see gathering) from holders that are about to finish, and leave busy locks idle.
	minPatience  = 200 * time.Millisecond
	maxPatience  = 2 * time.Second
	patientTrips = 8
	// It also keeps them for patienceFactor times as long as the call has taken so far, because it may have to repeat
	// that work. So patience grows with each step back, and a caller cannot starve even if its locks always have
	// waiters and are never free together. Without this, sets that need the same locks keep taking them from each other.
	patienceFactor = 2
	// A caller that wins a lock after a step back keeps it for the time that it waited divided by turnShare, up to
	// maxPatience. The lock is idle meanwhile, and its next waiter may hold one of the locks that the caller needs.
	// After changing these figures, run TestSetMixes in test/recovery.
	turnShare = 4

	// lastTryTimeout bounds the try for a lock that is reached only after Wait has run out. Without it, only
	// ConnectWait would bound that try while no quorum answers.
	lastTryTimeout = time.Second
	// noMaxHold is the MaxHold of a member, because the option applies to the whole set.
	noMaxHold = -1
	// noTurn is below the index of every lock.
	noTurn = -1
)

// gathering acquires the locks of a set. It alternates between waiting for the first lock that is missing and
// trying the others together. During a long wait it steps back: it releases its locks, but stays in the queue.
//
// A caller that waits for a lock holds only locks with smaller names. If the holder of that lock waits too, it waits for
// a larger name. So the names grow along a chain of waits, and the chain cannot form a cycle (Havender, "Avoiding
// Deadlock in Multitasking Systems", 1968). All versions must use this order. The exceptions are the locks that
// are tried together with the first, and the lock that a caller wins after a step back. It keeps those while it waits
// for smaller names, but only for a limited time, so a cycle cannot last.
//
// It needs no mutex, because a step back runs only while the caller's goroutine waits for the backend.
type gathering struct {
	set *Leases
	// requests are sorted by name. held and unconfirmed have the same indexes.
	requests []contract.Request
	began    time.Time

	// held has nil for each lock that is missing, and next is the first of those.
	held []*member
	next int
	// end is above the index of every lock that is held.
	end       int
	batchSize int
	// turn is the lock that was won after the latest step back, or noTurn. Until turnEnds, it may be held while a
	// smaller one is missing.
	turn     int
	turnEnds time.Time
	// blocked is the total duration of the steps that another client has blocked. The last one ended at blockedUntil.
	blocked      time.Duration
	blockedUntil time.Time

	// hasWaited is set, and waited is closed, once the backend has made the call wait.
	hasWaited atomic.Bool
	waited    chan struct{}

	// unconfirmed has the errors of the locks that were given back, but may remain in the store.
	unconfirmed []error
	// tryMayRemain is set if a failed try may have acquired its lock.
	tryMayRemain bool
}

func newGathering(s *Leases, requests []contract.Request) *gathering {
	return &gathering{
		set: s, requests: requests, began: time.Now(), batchSize: firstBatch, turn: noTurn, waited: make(chan struct{}),
		held: make([]*member, len(requests)), unconfirmed: make([]error, len(requests)),
	}
}

// run acquires the locks until one fails. It stops if the set is lost, or ended by Close. The caller
// must release what is in g.held after a failure or a panic.
func (g *gathering) run(ctx context.Context) []NameError {
	// The overload rule still gets ctx. It checks at the release whether its context has ended, and by
	// then waitCtx always has.
	waitCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(g.set.ctx, func() { cancel(context.Cause(g.set.ctx)) })()

	var ahead *batch
	if g.expectsFreeLocks() {
		ahead = g.newBatch(1)
	}
	for ; g.next < len(g.requests); ahead = nil {
		name := g.requests[g.next].Name
		var err error
		if ahead != nil {
			err = g.waitForFirst(ctx, waitCtx, ahead)
		} else {
			err = g.waitForNext(ctx, waitCtx)
		}
		if err != nil {
			if failed := g.set.givenUp(name, err); failed != nil && ctx.Err() == nil {
				return failed
			}
			return []NameError{{Name: name, Err: err}}
		}
		if ahead == nil || ahead.givenBack || g.keepBatch(ctx, ahead) {
			g.tryRest(ctx, waitCtx)
		}
	}
	return g.set.givenUp(g.requests[g.next-1].Name, nil)
}

// request returns the request for lock i, with what is left of the call's Wait.
func (g *gathering) request(i int) contract.Request {
	r := g.requests[i]
	r.NoRenew = false // each lease must last through the wait for the others
	if r.Wait > 0 {
		r.Wait -= time.Since(g.began)
		if r.Wait <= 0 {
			r.NoWait = true
			r.Wait = lastTryTimeout
		}
	}
	return r
}

// waitForNext acquires the first missing lock as Acquire would, and steps back if that takes long.
func (g *gathering) waitForNext(ctx, waitCtx context.Context) error {
	i := g.next
	r := g.request(i)
	m := newMember(g.set, r.Name)
	stop, began := func() {}, time.Now()
	part := report.Whole(r)
	part.OnWaiting = g.noteWaiting
	waitCtx = part.Context(waitCtx)
	// An OnWait makes a waiter poll the store each second, so it is added only if something depends on it.
	_, mayRunOut := ctx.Deadline()
	if mayStepBack := i > 0 || g.turn > i; !r.NoWait && (mayStepBack || mayRunOut) {
		r.OnWait, stop = g.planStepBack(ctx, i, r.OnWait)
	}
	won := false
	defer func() { // only once a step back is over, and even if it has panicked
		if won {
			if g.next < i {
				g.turn, g.turnEnds = i, time.Now().Add(min(time.Since(began)/turnShare, maxPatience))
			}
			g.held[i] = m
			g.end = max(i, g.turn) + 1
			g.keep(i)
		}
	}()
	defer stop()
	m.lease.beginCall(ctx, r, nil)
	err := g.set.locker.waitForLease(waitCtx, m.lease, r, noMaxHold)
	won = err == nil
	if g.hasWaited.Load() { // the wait may have outlasted cautionTime
		g.set.locker.recordContention()
	}
	return err
}

// noteWaiting is called by the backend, on any goroutine, when a lock is not granted at once.
func (g *gathering) noteWaiting() {
	g.set.locker.recordContention()
	if g.hasWaited.CompareAndSwap(false, true) {
		close(g.waited)
	}
}

// planStepBack returns the OnWait for lock i, and a function to call after the wait. The caller's patience
// counts from the first refusal, because giving locks back does not help if the store is slow or unavailable.
func (g *gathering) planStepBack(ctx context.Context, i int, usersOnWait func(Wait)) (onWait func(Wait), stop func()) {
	var stopTimer func()
	stepBackAfter := func(d time.Duration) {
		stopTimer = wait.AfterFunc(d, func() { g.stepBack(ctx) }, func() { g.set.ctx.end(nil) })
	}
	if g.turn > i { // this limit prevents deadlocks, so it must not depend on the backend's reports
		stepBackAfter(time.Until(g.turnEnds))
	}
	asked, refused := time.Now(), false
	onWait = func(w Wait) {
		if w.Position >= 0 || errors.Is(w.Err, ErrHeld) {
			// A wait inside the process is a reason to step back too, but does not show that there is a holder.
			refused = refused || errors.Is(w.Err, ErrHeld) || !errors.Is(w.Err, overload.ErrParked)
			if stopTimer == nil {
				trips := min(max(patientTrips*time.Since(asked), minPatience), maxPatience)
				stepBackAfter(max(trips, patienceFactor*asked.Sub(g.began)))
			}
		}
		if usersOnWait != nil {
			usersOnWait(w)
		}
	}
	return onWait, func() {
		if refused {
			g.wasBlocked(asked, time.Now())
		}
		if stopTimer != nil {
			stopTimer()
		}
	}
}

// wasBlocked records that another client was in the way of a step. A batch may overlap the first wait.
func (g *gathering) wasBlocked(began, ended time.Time) {
	if ended.After(g.blockedUntil) {
		g.blocked += min(ended.Sub(began), ended.Sub(g.blockedUntil))
		g.blockedUntil = ended
	}
	g.set.locker.recordContention()
}

// stepBack gives back all locks.
func (g *gathering) stepBack(ctx context.Context) {
	g.next, g.batchSize, g.turn = 0, firstBatch, noTurn
	g.giveBack(ctx)
}

// keep makes the lock in g.held[i] a part of the set.
func (g *gathering) keep(i int) {
	g.held[i].attach()
	if g.requests[i].Mode == Exclusive { // an earlier lease must have ended
		g.unconfirmed[i] = nil
	}
	for g.next < len(g.held) && g.held[g.next] != nil {
		g.next++
	}
}

// giveBack releases the locks from g.next on, except for g.turn, without ending the set.
func (g *gathering) giveBack(ctx context.Context) {
	var indexes []int
	for i := g.next; i < g.end; i++ {
		if m := g.held[i]; m != nil && i != g.turn && m.detach(ctx) {
			indexes = append(indexes, i)
		}
	}
	wait.Each(indexes, func(i int) {
		g.unconfirmed[i] = cmp.Or(g.held[i].giveBack(ctx), g.unconfirmed[i])
		g.held[i] = nil
	})
}

// errSetRefused explains why a set has run out of time just when no other client was in its way.
var errSetRefused = fmt.Errorf("the call has waited while one of its locks was %w", ErrHeld)

// explain adds to the call's failures the refusals from earlier steps, and the locks that may remain in the store.
func (g *gathering) explain(ctx context.Context, failed []NameError) []NameError {
	first := &failed[0]
	ranOut := ctx.Err() != nil && errors.Is(first.Err, ctx.Err()) && !wait.NamesObstacle(first.Err)
	if ranOut && g.blocked >= time.Since(g.blockedUntil) { // otherwise the store has taken more time than the holders
		first.Err = acquireError(first.Name, first.Err, errSetRefused)
	}
	if g.tryMayRemain && !MayBeHeld(first.Err) {
		marked := acquireError(first.Name, first.Err)
		marked.MayRemain = true
		first.Err = marked
	}
	for i, err := range g.unconfirmed {
		if err != nil {
			failed = append(failed, NameError{Name: g.requests[i].Name, Err: err})
		}
	}
	return failed
}
