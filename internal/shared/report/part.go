package report

import (
	"context"

	"example.com/redlock/backend"
)

// Part marks a backend's Acquire as one of several that make up a single call of the user's, such as
// the wait for a slot of a semaphore. The Observer learns nothing of a part, unless its lease becomes
// the result of Compose. The Part of Delayed is the only one of its call, and is not hidden. A nil Part
// stands for an ordinary call.
type Part struct {
	// Of is the name of the whole call.
	Of string
	// LogWait says whether a long wait is logged. The part's OnWait is not the user's, so it cannot tell.
	LogWait bool

	// whole is set for the Part of Whole.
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
func (p *Part) LogName(r backend.Request) string {
	switch {
	case p == nil && r.OnWait == nil:
		return r.Name
	case p != nil && p.LogWait:
		return p.Of
	}
	return ""
}

// Delayed is Acquire for a call that may wait before it reaches the backend. acquire passes the Part to
// the backend, which then continues the same wait instead of reporting a second one.
func (r *Reporter) Delayed(req backend.Request, clock Clock, acquire func(*Part) (backend.Lease, error)) (backend.Lease, error) {
	return r.Acquire(req.Name, nil, clock, func(t *Trace) (backend.Lease, error) {
		return acquire(&Part{Of: req.Name, LogWait: req.OnWait == nil, trace: t})
	})
}

// Compose is Acquire for a call that consists of parts. acquire returns the lease that the user
// gets, and the part that has won it.
func (r *Reporter) Compose(name string, clock Clock, acquire func() (backend.Lease, *Part, error)) error {
	if r.observer == nil {
		_, _, err := acquire()
		return err
	}
	whole := &Trace{reporter: r, clock: clock, name: name}
	began := clock.Now()
	var winner *Part
	lease, err := whole.wait(began, func(*Trace) (lease backend.Lease, err error) {
		lease, winner, err = acquire()
		return lease, err
	})
	if err == nil {
		winner.trace.announce(began, lease)
	}
	return err
}
