package redlock

import (
	"context"
	"sync/atomic"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/overload"
	"example.com/redlock/internal/shared/report"
)

// AcquireFunc is a function with the signature of [Locker.Acquire].
type AcquireFunc func(ctx context.Context, name string, o *AcquireOptions) (*Lease, error)

// reporting is a backend that has an Observer and a Logger.
type reporting interface {
	Reporter() (*report.Reporter, report.Clock)
}

// part is one of the acquisitions that make up a call of Compose.
type part struct {
	report.Part
	// caller is shared by all parts of the call. It is set by the first one that the overload rule applies to.
	// It is nil if the rule applies to no part.
	caller *atomic.Pointer[overload.Caller]
	// hasDeadline is set if the part's context has one. The rule ignores the success of other calls.
	hasDeadline bool
	afterEnd    atomic.Pointer[func()]
}

// Context returns the context for the backend's Acquire. A part without a name stays visible to the backend's
// Observer, because the Locker cannot report the whole call to it.
func (p *part) Context(ctx context.Context) context.Context {
	if p.Of == "" {
		return ctx
	}
	return p.Part.Context(ctx)
}

// Compose lets a package build a new kind of lock from several ordinary locks, such as a semaphore.
// It validates name and o in the same way as [Locker.Acquire], and then calls choose. The
// choose function acquires locks by calling acquire, from any goroutine. It must return one of the
// resulting leases or an error, and release all other leases.
//
// The Observer and the Logger see a single wait for name, followed by the chosen lease under that
// name.
func (lk *Locker) Compose(name string, o *AcquireOptions, choose func(acquire AcquireFunc) (*Lease, error)) (*Lease, error) {
	whole, _, err := lk.request(name, o, false)
	if err != nil {
		return nil, err
	}
	if choose == nil {
		return nil, backend.BadOption("the function that chooses a lease for %q is nil", name)
	}
	if _, ok := lk.backend.(reporting); !ok {
		return choose(lk.Acquire)
	}
	var caller atomic.Pointer[overload.Caller]
	return lk.compose(whole, &caller, func(acquire AcquireFunc) (*Lease, error) {
		l, err := choose(acquire)
		caller.Load().WaitEnded(err)
		if err != nil {
			return nil, err
		}
		if l == nil || l.part == nil || l.locker != lk {
			return nil, backend.BadOption("the lease chosen for %q does not come from the acquire function of Compose", name)
		}
		if c := caller.Load(); c != nil {
			l.setCaller(c)
		} else if l.part.hasDeadline {
			lk.overload.Served(overload.Key{Name: name, Composed: true})
		}
		return l, nil
	})
}

// compose calls choose, and reports its parts as the single call whole. caller is for part.caller.
func (lk *Locker) compose(whole backend.Request, caller *atomic.Pointer[overload.Caller],
	choose func(AcquireFunc) (*Lease, error)) (chosen *Lease, err error) {
	b, reports := lk.backend.(reporting)
	acquirePart := func(ctx context.Context, name string, o *AcquireOptions) (*Lease, error) {
		p := &part{caller: caller}
		_, p.hasDeadline = ctx.Deadline()
		if reports {
			// A try that has to wait is logged at once, which would be wrong for a caller that expects to wait.
			isTry := o != nil && o.Wait == NoWait
			p.Part = report.Part{Of: whole.Name, LogWait: whole.OnWait == nil && isTry == whole.NoWait}
		}
		return lk.acquire(ctx, name, o, false, p)
	}
	if !reports {
		return choose(acquirePart)
	}
	reporter, clock := b.Reporter()
	err = reporter.Compose(whole.Name, clock, func() (backend.Lease, *report.Part, error) {
		if chosen, err = choose(acquirePart); err != nil {
			return nil, nil, err
		}
		return chosen.held, &chosen.part.Part, nil
	})
	return chosen, err
}
