package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/report"
)

const (
	// grace is how long a caller that gives up waits for its request under way, and then for the
	// undo. A request that is cut off may take effect after its undo.
	grace = 500 * time.Millisecond
	// reportEvery is how often OnWait is called in line.
	reportEvery = time.Second
)

var errLate = errors.New("too little of the TTL was left")

// Acquire implements backend.Backend. It fails with ErrLost if its place in line ends.
func (b *Backend) Acquire(ctx context.Context, r backend.Request) (backend.Lease, error) {
	return b.take(ctx, &attempt{op: "acquire", newClaim: b.store.Claim}, r)
}

// attempt is a caller of Acquire or Resume. Only its own goroutine uses it.
type attempt struct {
	*lease
	op string
	// resumes tells of a Resume, and rehearses of a Doctor.
	resumes, rehearses bool
	// newClaim is Store.Claim or Mover.Adopt.
	newClaim func(backend.Request, func()) Claim
	begun    time.Time
	// lane is that of the next try. asked tells that one has passed the gate.
	lane  lane
	asked bool
	// tries counts all. failures counts those of the present outage, which began at outage.
	tries, failures int
	outage          time.Time
	// turn and err are what the last try has met.
	turn Turn
	err  error
	// long is nil unless the caller waits without an OnWait. Its timer reads obstacle.
	long     *report.LongWait
	obstacle atomic.Pointer[report.Obstacle]
}

func (b *Backend) take(ctx context.Context, a *attempt, r backend.Request) (backend.Lease, error) {
	r.MinValidity = option.LeastValidity(r)
	if err := cmp.Or(b.CheckName(r.Name), option.CheckTimes(r, b.Limits(), b.cfg.common.Drift)); err != nil {
		return nil, err
	}
	if ctx.Err() != nil || !b.begin() {
		return nil, b.failure(ctx, a.op, r.Name, context.Cause(b.closing))
	}
	defer b.chores.Done()
	a.begun = time.Now()
	a.newLease(b, r)
	if err := a.win(ctx); err != nil {
		return nil, err
	}
	a.hold()
	returned := false
	defer func() { // the Observer may panic, or end the goroutine
		if !returned {
			_, _ = a.release()
		}
	}()
	a.emit(backend.EventAcquired, time.Since(a.begun), nil)
	returned = true
	return a.lease, nil
}

// newLease gives the attempt a new claim.
func (a *attempt) newLease(b *Backend, r backend.Request) {
	a.lease = b.newLease(r, a.newClaim)
	a.quiet, a.asked = a.rehearses, false
}

// win is run, with the undo and the error of a caller that gives up.
func (a *attempt) win(ctx context.Context) error {
	var failure *backend.QuorumError
	won := false
	defer func() { // OnWait and the Observer may panic, or end the goroutine
		a.long.Stop()
		remains := !won && a.undo(ctx)
		if failure != nil {
			failure.MayRemain = remains
		}
	}()
	won = a.run(ctx)
	if won {
		return nil
	}
	failure = a.verdict(ctx)
	return failure
}

// run tries until the claim has won, or the caller gives up.
func (a *attempt) run(ctx context.Context) bool {
	// The wait at the gate ends with queue, and no try joins it after limit.
	queue, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(a.backend.closing, stop)()
	limit := queue
	if wait := a.request.Wait; wait > 0 {
		var stopQueue, stopLimit func()
		queue, stopQueue = context.WithTimeout(queue, max(wait, wait+grace)) // the sum may overflow
		defer stopQueue()
		limit, stopLimit = context.WithTimeout(queue, wait)
		defer stopLimit()
	}
	for {
		a.try(queue, limit)
		if a.err == nil {
			return a.backend.closing.Err() == nil && (a.resumes || ctx.Err() == nil)
		}
		pause, again := a.plan()
		if !again || !a.pause(limit, pause) || a.failures > 0 && !a.rest(limit) {
			return false
		}
	}
}

// withGrace returns a context that ends a grace after ctx.
func withGrace(ctx context.Context) (context.Context, func()) {
	later, cut := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(grace, cut) })
	return later, func() {
		stop()
		cut()
	}
}

// try is one round, and notes what it has met.
func (a *attempt) try(queue, limit context.Context) {
	b, began, timeout := a.backend, time.Now(), a.timeout()
	if a.failures > 0 {
		var stop func()
		queue, stop = context.WithDeadline(queue, a.outageEnd())
		defer stop()
		// The request may have to connect and to log in.
		timeout = min(max(time.Until(a.outageEnd()), timeout), 2*timeout)
	}
	a.tries++
	turn, before, cutOff := a.turn, a.err, false
	a.err = b.gate.pass(queue, a.nextLane(), timeout, func() error {
		ctx, cut := withGrace(limit)
		defer cut()
		err := within(ctx, timeout, a.ask)
		cutOff = ctx.Err() != nil
		return err
	})
	switch queued := a.err == errQueued; {
	case (cutOff || queued) && isOutage(a.err) && before != nil: // that says nothing new
		a.turn, a.err = turn, before
	case queued:
		a.err = overloaded{backend.ErrOverloaded}
	}
	if isOutage(a.err) {
		a.failures++
	} else {
		a.failures = 0
	}
	if a.failures == 1 {
		// Only time without answers counts: not that behind other callers, nor that of a stopped process.
		a.outage = time.Now().Add(-min(time.Since(began), b.health.downFor()+timeout))
	}
	if a.err != nil && (a.tries == 1 || a.failures > 0) && !a.resumes && b.report.Observed() {
		a.emit(backend.EventAttemptLost, time.Since(began), a.verdict(context.Background()))
	}
}

func (a *attempt) nextLane() lane {
	if a.lane == newcomers && a.failures > 0 {
		return retries
	}
	return a.lane
}

// outageEnd is when the caller gives up, if the present outage lasts.
func (a *attempt) outageEnd() time.Time { return a.outage.Add(a.backend.cfg.common.ConnectWait) }

// rest waits for the store after a failure, and reports whether the caller goes on.
func (a *attempt) rest(limit context.Context) bool {
	h := a.backend.health
	ctx, cancel := context.WithDeadline(limit, a.outageEnd())
	defer cancel()
	return h.rest(ctx, &h.others, a.timeout())
}

// ask returns nil if the claim has won, and enough of the lease is left.
func (a *attempt) ask(ctx context.Context) (err error) {
	if a.token != 0 {
		return a.refresh(ctx)
	}
	sent := a.backend.now()
	a.asked = true
	a.turn, err = a.claim.Try(ctx)
	if errors.Is(err, backend.ErrOverloaded) {
		return overloaded{err}
	}
	if err != nil {
		return err
	}
	a.token, a.lane = a.turn.Token, holders
	if a.token == 0 {
		a.lane = waiters
		if w := a.turn.Wait; w.Kept {
			return &backend.KeptError{Owner: w.Owner, Until: time.Now().Add(w.Remaining)}
		}
		return backend.ErrHeld
	}
	if a.prolong(sent, a.turn.Lasts); !a.worthwhile() {
		return a.refresh(ctx)
	}
	return nil
}

func (a *attempt) worthwhile() bool { return a.until.Sub(a.backend.now()) >= a.request.MinValidity }

// refresh renews a lease that was won with too little left: the answer was late, or the session is old.
func (a *attempt) refresh(ctx context.Context) error {
	b, r, sent := a.backend, a.request, a.backend.now()
	lasts, err := a.claim.Renew(ctx)
	switch {
	case errors.Is(err, backend.ErrLost) && !a.resumes: // the caller never had it, and begins anew
		_ = a.drop(grace, nil)
		a.newLease(b, r)
		a.lane = newcomers
		return errLate
	case err != nil:
		return err
	case lasts-b.cfg.common.Drift.Margin(r.TTL) < r.MinValidity:
		return fmt.Errorf("%w: the store grants only %v of the TTL of %v", backend.ErrBadOption, lasts, r.TTL)
	}
	if a.prolong(sent, lasts); !a.worthwhile() {
		return errLate
	}
	return nil
}

// plan says whether another try follows the last, and when at the latest.
func (a *attempt) plan() (pause time.Duration, again bool) {
	switch r := &a.request; {
	case a.tries == r.MaxAttempts:
		return 0, false
	case a.failures > 0:
		return backoff(a.failures - 1), time.Now().Before(a.outageEnd())
	case r.NoWait || !errors.Is(a.err, backend.ErrHeld):
		return 0, false
	case r.MaxAttempts > 0:
		return min(backoff(a.tries), r.TTL/3), true
	default:
		return min(max(cmp.Or(a.turn.Again, r.TTL), time.Millisecond), r.TTL/3), true
	}
}

// pause waits for d or a wake, and reports whether the caller goes on.
func (a *attempt) pause(limit context.Context, d time.Duration) bool {
	end, woken := time.Now().Add(d), a.woken
	if a.failures > 0 { // a store that wakes at every failure must not make the caller spin
		woken = nil
	}
	for limit.Err() == nil {
		a.tell()
		left := time.Until(end)
		select {
		case <-woken:
			return true
		case <-time.After(min(left, reportEvery)):
			if left <= reportEvery {
				return true
			}
		case <-limit.Done():
		}
	}
	return false
}

// tell says what the caller waits for: to its OnWait, or after a while to the log.
func (a *attempt) tell() {
	w := a.turn.Wait
	if a.failures > 0 {
		w = backend.Wait{Position: -1}
	}
	if a.request.OnWait != nil {
		w.Attempts, w.Err = a.tries, a.verdict(context.Background())
		a.request.OnWait(w)
		return
	}
	obstacle := report.Obstacle{Holder: backend.Status{Owner: w.Owner, Readers: w.Readers}}
	if a.failures > 0 {
		obstacle.Reason = a.verdict(context.Background())
	}
	a.obstacle.Store(&obstacle)
	if a.long == nil {
		a.long = a.backend.report.WatchWait(a.request.Name, time.Since(a.begun), func() report.Obstacle { return *a.obstacle.Load() })
	}
}

// verdict is the error of an attempt that has not won so far.
func (a *attempt) verdict(ctx context.Context) *backend.QuorumError {
	b := a.backend
	e := b.failure(ctx, a.op, a.request.Name, cmp.Or(context.Cause(b.closing), a.err))
	if errors.Is(a.err, backend.ErrHeld) {
		e.Votes = b.refusal(a.turn.Wait, true)
	}
	return e
}

// undo gives back what the attempt has, and reports whether something may remain. A Resume gives
// back nothing: the owner of the handle was told until when the name is taken.
func (a *attempt) undo(ctx context.Context) bool {
	if a.resumes || !a.asked {
		a.claim.Close()
		return a.asked && (a.err == nil || isOutage(a.err))
	}
	if ctx.Err() == nil && a.request.NoWait && errors.Is(a.err, backend.ErrHeld) { // its place must not refuse the caller's next try
		return isOutage(a.drop(releaseLimit, nil))
	}
	return isOutage(a.drop(grace, nil))
}
