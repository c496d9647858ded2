package redlock

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/report"
)

// AcquireFunc has the arguments and results of Locker.Acquire.
type AcquireFunc func(ctx context.Context, name string, o *AcquireOptions) (*Lease, error)

// reporting is a backend that has an Observer and a Logger.
type reporting interface {
	Reporter() (*report.Reporter, report.Clock)
}

// Compose is for packages that build one kind of lock from several ordinary ones, as package
// semaphore does. It checks name and o as Acquire would, and then calls choose, which takes locks
// with acquire, from any goroutine. choose returns one of those leases or an error, and releases the others.
//
// The Observer and the Logger see a single wait for name, followed by the chosen lease under that name.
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
	acquirePart := func(ctx context.Context, partName string, o *AcquireOptions) (*Lease, error) {
		// A try that has to wait is logged at once, which would be wrong for a caller that expects to wait.
		isTry := o != nil && o.Wait == NoWait
		return lk.acquire(ctx, partName, o, false, &report.Part{Of: name, LogWait: whole.OnWait == nil && isTry == whole.NoWait})
	}
	var chosen *Lease
	reporter, clock := b.Reporter()
	err = reporter.Compose(name, clock, func() (backend.Lease, *report.Part, error) {
		l, err := choose(acquirePart)
		if err != nil {
			return nil, nil, err
		}
		if l == nil || l.part == nil || l.locker != lk {
			return nil, nil, backend.BadOption("the lease chosen for %q does not come from the acquire function of Compose", name)
		}
		chosen = l
		return l.held, l.part, nil
	})
	return chosen, err
}
