package report

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// errAborted is the error in EventAcquireFailed if a callback panics or calls runtime.Goexit.
var errAborted = errors.New("redlock: OnWait or the Observer panicked, or ended its goroutine")

// Clock is the clock of a backend's leases.
type Clock interface {
	Now() monotime.Instant
	// Peek is Now, including a suspension of the machine that the backend has not noticed yet.
	Peek() monotime.Instant
}

// Trace reports one call of Acquire or Resume, and the end of the lease that it wins. The backend
// calls one of Released, Moved and Lost, once, for a lease that it has returned. A nil Trace reports nothing.
type Trace struct {
	reporter *Reporter
	clock    Clock
	// origin is the time at which clock read zero. Times are derived from it, so that they agree with the durations.
	origin time.Time
	name   string
	// isPart is set for the Trace of a Part, which reports nothing until it is announced.
	isPart bool
	// ctx, token and acquiredAt are set before announced, and do not change.
	ctx        callerContext
	token      fence.Token
	acquiredAt monotime.Instant

	mu sync.Mutex // guards the fields below
	// announced is set once the Observer is done with EventAcquired.
	announced bool
	// earlyEnd holds the lease's final event if it occurs before announced is set, because it must be
	// delivered after EventAcquired.
	earlyEnd *backend.Event
}

// callerContext hides its values from an Observer that prints its events, because they may be secret.
type callerContext struct{ context.Context }

func (*callerContext) String() string { return "the caller's context" }

func (r *Reporter) newTrace(ctx context.Context, name string, clock Clock) *Trace {
	return &Trace{reporter: r, clock: clock, origin: time.Now().Add(-clock.Now().Sub(0)), name: name, ctx: callerContext{ctx}}
}

// Acquire calls acquire, and tells the Observer when that begins and how it ends. Without an
// Observer acquire gets a nil Trace. The Observer is not told of a part, unless that comes from Whole.
//
// The end of the wait is reported even if OnWait or the Observer panics or calls runtime.Goexit. If the
// lease was already acquired by then, it is released, because the caller never receives it.
func (r *Reporter) Acquire(ctx context.Context, name string, part *Part, clock Clock,
	acquire func(*Trace) (contract.Lease, error)) (contract.Lease, error) {
	if r.observer == nil {
		return acquire(nil)
	}
	if part != nil && !part.whole {
		if part.trace == nil {
			part.trace = r.newTrace(ctx, part.Of, clock)
			part.trace.isPart = true
		}
		return acquire(part.trace)
	}
	t := r.newTrace(ctx, name, clock)
	began := clock.Now()
	lease, err := t.wait(began, acquire)
	if err != nil {
		return nil, err
	}
	t.announce(began, lease)
	return lease, nil
}

// wait reports EventAcquiring and calls acquire. It reports EventAcquireFailed unless acquire succeeds.
func (t *Trace) wait(began monotime.Instant, acquire func(*Trace) (contract.Lease, error)) (_ contract.Lease, err error) {
	err = errAborted
	defer func() {
		if err != nil {
			now := t.clock.Now()
			t.reporter.observer(t.describe(backend.Event{Kind: backend.EventAcquireFailed, Took: now.Sub(began), Err: err}, now))
		}
	}()
	t.reporter.observer(backend.Event{Kind: backend.EventAcquiring, Name: t.name})
	return acquire(t)
}

// announce reports EventAcquired. It releases the lease if the Observer panics or calls runtime.Goexit.
func (t *Trace) announce(began monotime.Instant, lease contract.Lease) {
	t.token = lease.Token()
	t.acquiredAt = t.clock.Now()
	returned := false
	defer func() {
		t.markAnnounced()
		if !returned {
			_ = lease.Release(context.Background()) // EventReleased has the error
		}
	}()
	t.reporter.observer(t.describe(backend.Event{Kind: backend.EventAcquired, Took: t.acquiredAt.Sub(began)}, t.acquiredAt))
	returned = true
}

// markAnnounced records that EventAcquired was delivered, and queues earlyEnd if it is set.
func (t *Trace) markAnnounced() {
	t.mu.Lock()
	t.announced = true
	early := t.earlyEnd
	t.mu.Unlock()
	if early != nil {
		t.reporter.events.putAlways(t.describeEnd(*early))
	}
}

// Event sets e.Name and passes e to Reporter.Event, unless t belongs to a hidden part. It is for events
// that do not begin or end a wait or a lease.
func (t *Trace) Event(e backend.Event) {
	if t == nil {
		return
	}
	t.mu.Lock()
	hidden := t.isPart && !t.announced
	t.mu.Unlock()
	if !hidden {
		e.Name = t.name
		t.reporter.Event(e)
	}
}

// Released reports the result of a Release that has found the lease held. It runs the Observer, so
// it must be called by the goroutine of that Release, with no lock held.
func (t *Trace) Released(took time.Duration, err error) {
	if t == nil {
		return
	}
	e := backend.Event{Kind: backend.EventReleased, Took: took, Err: err}
	if errors.Is(err, lockerr.ErrLost) {
		e.Loss = backend.LossRemoved
	}
	t.end(e, t.reporter.observer)
}

// Moved reports that Handle has moved the lease out. It runs the Observer, as Released does.
func (t *Trace) Moved() {
	if t != nil {
		t.end(backend.Event{Kind: backend.EventMoved}, t.reporter.observer)
	}
}

// Lost reports that the lease was lost. It never blocks, so the caller may hold a mutex.
func (t *Trace) Lost(why backend.LossReason, err error) {
	if t == nil {
		return
	}
	t.end(backend.Event{Kind: backend.EventLost, Loss: why, Err: err}, t.reporter.events.putAlways)
}

// end passes the lease's final event to deliver, or saves it until EventAcquired has been delivered.
func (t *Trace) end(e backend.Event, deliver func(backend.Event)) {
	t.mu.Lock()
	announced := t.announced
	if !announced {
		t.earlyEnd = new(e)
	}
	t.mu.Unlock()
	if announced {
		deliver(t.describeEnd(e))
	}
}

// describeEnd completes a lease's final event. Held excludes the time that the release took.
func (t *Trace) describeEnd(e backend.Event) backend.Event {
	now := t.clock.Now()
	e.Held = max(now.Sub(t.acquiredAt)-e.Took, 0)
	return t.describe(e, now)
}

// describe completes the event of a wait or a lease that has ended at the given time.
func (t *Trace) describe(e backend.Event, at monotime.Instant) backend.Event {
	e.Name, e.Token, e.Context, e.Time = t.name, t.token, &t.ctx, t.origin.Add(at.Sub(0))
	return e
}

// Expiry returns the reason for the loss of a lease whose validity has passed. closed is true once
// the backend's Close has begun, and noRenew if the lease's renewal was off.
func Expiry(closed, noRenew bool) backend.LossReason {
	switch {
	case closed:
		return backend.LossClosed
	case noRenew:
		return backend.LossNotRenewed
	}
	return backend.LossExpired
}
