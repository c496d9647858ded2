package redlock

import (
	"cmp"
	"context"
	"fmt"

	"example.com/redlock/internal/shared/contract"
)

// Resume takes over a lease that [Lease.Handle] detached from this or another process. The lease
// gets a new fencing token, and keeps its owner label unless o.Owner is set. While too few nodes
// answer, Resume retries for up to [Options.ConnectWait], unless [Options.FailFast] is set. It
// ignores o.Wait and o.MaxAttempts, and calls o.OnWait only in PostgreSQL's pause after a failover.
//
// Resume never shortens the lease. If the handle had more time left than o.TTL, and this process then
// dies, the lock stays held for that longer time. docs/reference.md shows how a worker can avoid that.
//
// A handle works only once, so Resume returns [ErrLost] if the handle was already used or the lease
// has ended. If Resume fails because too few nodes answered or ctx was done, the handle may be used
// up, and the lock stays held for up to one TTL (see [MayBeHeld]).
func (lk *Locker) Resume(ctx context.Context, handle string, o *AcquireOptions) (*Lease, error) {
	h, err := contract.DecodeHandle(handle)
	if err != nil {
		return nil, err
	}
	if o.minHold() != 0 {
		return nil, fmt.Errorf("redlock: %w: min hold for Resume: the minimum hold of the first acquisition still applies", ErrUnsupported)
	}
	resumed := *cmp.Or(o, &AcquireOptions{})
	resumed.Owner = cmp.Or(resumed.Owner, h.Owner)
	r, maxHold, err := lk.request(h.Name, &resumed, true)
	if err != nil {
		return nil, err
	}
	l := newLease(ctx, lk, h.Name)
	l.shared = h.Shared
	l.owner = r.Owner
	r.Lost = l.lost

	if lk.trackCall() { // activate may have to release the lease
		defer lk.calls.Done()
	}
	held, err := lk.backend.Resume(ctx, withOwner(handle, ""), r)
	if err != nil {
		l.cancel(err)
		return nil, err
	}
	if err := lk.activate(ctx, l, held, maxHold); err != nil {
		return nil, err
	}
	l.ctx.watch([]*Lease{l})
	return l, nil
}

// ReleaseHandle releases a lease that [Lease.Handle] detached from this or another process, even if
// the lease has since been broken with [Locker.Break]. The handle cannot be used again.
//
// If the lease had already ended, ReleaseHandle returns [ErrLost]. If too few nodes confirmed, it
// returns [ErrNoQuorum], for which [MayBeHeld] is true.
func (lk *Locker) ReleaseHandle(ctx context.Context, handle string) error {
	if lk.isClosed() {
		return ErrClosed
	}
	return lk.backend.ReleaseHandle(ctx, withOwner(handle, ""))
}
