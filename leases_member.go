package redlock

import (
	"context"
	"errors"
	"sync"
)

// member is a lease that AcquireAll acquires for a set. It has the context of the set, but its end cancels
// that context only while it is attached, so that a lock can be tried or given back without ending the set.
type member struct {
	lease *Lease
	set   *Leases

	mu       sync.Mutex // guards the fields below
	attached bool
	// cause is why the lease has ended, or nil.
	cause error
}

// newMember returns a member that is neither held nor attached.
func newMember(s *Leases, name string) *member {
	m := &member{set: s}
	m.lease = &Lease{locker: s.locker, name: name, ctx: s.ctx, cancel: m.end}
	return m
}

func (m *member) end(cause error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cause == nil {
		m.cause = cause
	}
	if m.attached {
		m.set.ctx.end(cause)
	}
}

// attach makes the set end with the lease, which may have ended already.
func (m *member) attach() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.attached = true
	if m.cause != nil {
		m.set.ctx.end(m.cause)
	}
}

// detach undoes attach, and reports whether the member may be given back. If the lease or the call's ctx has
// ended, the call is about to fail. The member then stays for the final release, which reports the loss or the miss.
func (m *member) detach(ctx context.Context) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cause == nil && ctx.Err() == nil {
		m.attached = false
	}
	return !m.attached
}

// giveBack releases the lease of a detached member. It returns an error only if the lock may remain in the store.
func (m *member) giveBack(ctx context.Context) error {
	m.lease.call.giveBack()
	if err := m.lease.releaseOnTime(ctx); MayBeHeld(err) && !errors.Is(err, ErrLost) {
		return err
	}
	return nil
}

// leasesOf returns the leases of those members that are not nil.
func leasesOf(members []*member) []*Lease {
	leases := make([]*Lease, 0, len(members))
	for _, m := range members {
		if m != nil {
			leases = append(leases, m.lease)
		}
	}
	return leases
}
