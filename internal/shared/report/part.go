package report

import (
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
)

// Part marks a backend's Acquire as one of several that implement a single call by the user, such as
// waiting for a semaphore slot. A part is hidden from the Observer, unless its lease becomes the result
// of Compose or is passed to Reveal. The Parts that Delayed and Whole create cover an entire call, and
// are not hidden. A nil Part stands for an ordinary call.
type Part struct {
	// Of is the name under which the user's call is reported.
	Of string
	// LogWait says whether a long wait is logged. That normally depends on whether the user has set OnWait,
	// but a part's request may have an internal OnWait instead.
	LogWait bool
	// OnWaiting, unless nil, is called at least once if the call has to wait, and must not block. Unlike an
	// OnWait, it does not make the waiter poll the store for its position.
	OnWaiting func()

	// whole is set if the function Whole created this Part.
	whole bool
	// trace is set by Reporter.Acquire or Reporter.Delayed, if there is an Observer.
	trace *Trace
}

type partKey struct{}

// Context returns the context for the backend's Acquire.
func (p *Part) Context(ctx context.Context) context.Context {
	return context.WithValue(ctx, partKey{}, p)
}

// PartOf returns the Part of a context that was made by Part.Context, or nil.
func PartOf(ctx context.Context) *Part {
	p, _ := ctx.Value(partKey{}).(*Part)
	return p
}

// LogName returns the name under which a long wait for r is logged, or "" if it is not logged.
func (p *Part) LogName(r contract.Request) string {
	switch {
	case p == nil && r.OnWait == nil:
		return r.Name
	case p != nil && p.LogWait:
		return p.Of
	}
	return ""
}

// Waiting calls OnWaiting. p may be nil.
func (p *Part) Waiting() {
	if p != nil && p.OnWaiting != nil {
		p.OnWaiting()
	}
}

// Delayed is like Acquire, for a call that may wait before it reaches the backend. acquire passes the
// Part to the backend, which then continues the same wait instead of reporting a second one.
func (r *Reporter) Delayed(ctx context.Context, req contract.Request, clock Clock,
	acquire func(*Part) (contract.Lease, error)) (contract.Lease, error) {
	return r.Acquire(ctx, req.Name, nil, clock, func(t *Trace) (contract.Lease, error) {
		return acquire(&Part{Of: req.Name, LogWait: req.OnWait == nil, trace: t})
	})
}

// Compose is like Acquire, for a call that consists of parts. acquire returns the lease that the user
// gets, and the part that acquired it. callerCtx is called afterwards, because only the parts may have a context.
// The wait began waited ago.
func (r *Reporter) Compose(callerCtx func() context.Context, name string, clock Clock, waited time.Duration,
	acquire func() (contract.Lease, *Part, error)) error {
	if r.observer == nil {
		_, _, err := acquire()
		return err
	}
	whole := r.newTrace(context.Background(), name, clock)
	began := clock.Now().Add(-waited)
	var winner *Part
	lease, err := whole.wait(began, func(*Trace) (lease contract.Lease, err error) {
		defer func() { whole.ctx.Context = callerCtx() }()
		lease, winner, err = acquire()
		return lease, err
	})
	if err == nil {
		winner.trace.ctx = whole.ctx
		winner.trace.announce(began, lease)
	}
	return err
}

// Followed reports EventFollowed on the goroutine of the caller, whose wait has just ended.
func (r *Reporter) Followed(ctx context.Context, name string, took time.Duration, err error) {
	if r.observer != nil {
		r.observer(backend.Event{Kind: backend.EventFollowed, Name: name, Took: took, Err: err, Context: &callerContext{ctx}, Time: time.Now()})
	}
}
