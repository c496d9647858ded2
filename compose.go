package redlock

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/private"
	"example.com/redlock/internal/shared/report"
)

type acquireFunc = private.AcquireFunc[Lease, AcquireOptions]

// part is one of the acquisitions that make up a composed call.
type part struct {
	report.Part
	// inTurn is set if the overload rule applies to the whole call instead of its parts.
	inTurn bool
	// call and keepsPlace are for the fields of contract.Request.
	call       contract.CallID
	keepsPlace bool
	afterEnd   atomic.Pointer[func()]
}

// Context returns the context for the backend's Acquire, which hides the part from the Observer. p may be nil.
func (p *part) Context(ctx context.Context) context.Context {
	if p == nil {
		return ctx
	}
	return p.Part.Context(ctx)
}

// composeAfter lets a package build a new kind of lock from several ordinary locks, such as a semaphore.
// It validates name and o in the same way as [Locker.Acquire], and then calls choose. The
// choose function acquires locks by calling acquire, from any goroutine. It must return one of the
// resulting leases or an error, and release all other leases.
//
// The Observer and the Logger see a single wait for name, followed by the chosen lease under that
// name. Event.Context comes from the first call of acquire. Only an overload is reported under the
// name of the individual lock, because overloads are detected for each lock separately.
// The wait includes the time that the caller has already waited inside the process.
func (lk *Locker) composeAfter(waited time.Duration, name string, o *AcquireOptions, choose func(acquireFunc) (*Lease, error)) (*Lease, error) {
	whole, _, err := lk.request(name, o, false)
	if err != nil {
		return nil, err
	}
	var firstCtx atomic.Pointer[context.Context]
	callerCtx := func() context.Context { return *cmp.Or(firstCtx.Load(), new(context.Background())) }
	return lk.compose(callerCtx, whole, false, waited, func(acquire acquireFunc) (*Lease, error) {
		return choose(func(ctx context.Context, name string, o *AcquireOptions) (*Lease, error) {
			firstCtx.CompareAndSwap(nil, &ctx)
			return acquire(ctx, name, o)
		})
	})
}

// compose calls choose, and reports its acquisitions as one request, whole, with the context that callerCtx returns.
func (lk *Locker) compose(callerCtx func() context.Context, whole contract.Request, inTurn bool, waited time.Duration,
	choose func(acquireFunc) (*Lease, error)) (chosen *Lease, err error) {
	call := contract.CallID(lk.composedCalls.Add(1))
	acquirePart := func(ctx context.Context, name string, o *AcquireOptions) (*Lease, error) {
		// A try that has to wait is logged at once, which would be wrong for a caller that expects to wait.
		isTry := o != nil && o.Wait == NoWait
		p := &part{inTurn: inTurn, Part: report.Part{Of: whole.Name, LogWait: whole.OnWait == nil && isTry == whole.NoWait}}
		p.call, p.keepsPlace = call, private.KeepsPlace(ctx)
		return lk.acquire(ctx, name, o, false, p)
	}
	reporter, clock := lk.backend.Reporter()
	err = reporter.Compose(callerCtx, whole.Name, clock, waited, func() (contract.Lease, *report.Part, error) {
		l, err := choose(acquirePart)
		if err != nil {
			return nil, nil, err
		}
		chosen = l
		return l.held, &l.call.part.Part, nil
	})
	return chosen, err
}
