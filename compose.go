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
	caller *atomic.Pointer[overload.Caller]
	// hasDeadline is set if the part's context has one. The rule ignores the success of other calls.
	hasDeadline bool
}

// Compose lets a package build a new kind of lock from several ordinary locks, as package semaphore
// does. It validates name and o in the same way as [Locker.Acquire], and then calls choose. The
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
	b, ok := lk.backend.(reporting)
	if !ok {
		return choose(lk.Acquire)
	}
	var caller atomic.Pointer[overload.Caller]
	acquirePart := func(ctx context.Context, partName string, o *AcquireOptions) (*Lease, error) {
		// A try that has to wait is logged at once, which would be wrong for a caller that expects to wait.
		isTry := o != nil && o.Wait == NoWait
		p := &part{Part: report.Part{Of: name, LogWait: whole.OnWait == nil && isTry == whole.NoWait}, caller: &caller}
		_, p.hasDeadline = ctx.Deadline()
		return lk.acquire(ctx, partName, o, false, p)
	}
	var chosen *Lease
	reporter, clock := b.Reporter()
	err = reporter.Compose(name, clock, func() (backend.Lease, *report.Part, error) {
		l, err := choose(acquirePart)
		caller.Load().WaitEnded(err)
		if err != nil {
			return nil, nil, err
		}
		if l == nil || l.part == nil || l.locker != lk {
			return nil, nil, backend.BadOption("the lease chosen for %q does not come from the acquire function of Compose", name)
		}
		chosen = l
		if c := caller.Load(); c != nil {
			l.setCaller(c)
		} else if l.part.hasDeadline {
			lk.overload.Served(overload.Key{Name: name, Composed: true})
		}
		return l.held, &l.part.Part, nil
	})
	return chosen, err
}
