package driver

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
)

// Handle implements contract.Lease. If the store has no handles, it fails and the lease stays held.
func (l *lease) Handle() (string, error) {
	mover, ok := l.backend.store.(Mover)
	if !ok {
		return "", errNoHandles
	}
	h := contract.Handle{Name: l.request.Name, Token: uint64(l.token), Shared: l.request.Mode == backend.Shared}
	// The lock waits for a renewal in flight, which must not reach the store after the takeover.
	err := l.withClaimLock(context.Background(), func() error {
		if _, err := l.endIfHeld(leaseMoved); err != nil {
			return err
		}
		h.ID = mover.Secret(l.claim.Claim)
		l.claim.Close()
		return nil
	})
	if err != nil {
		return "", l.backend.opError(context.Background(), "handle", h.Name, err)
	}
	l.trace.Moved()
	return h.Encode()
}

// Resume implements engine.Backend.
func (b *Backend) Resume(ctx context.Context, handle string, r contract.Request) (contract.Lease, error) {
	r, newClaim, err := b.claimFromHandle(handle, r)
	if err != nil {
		return nil, err
	}
	// The lease is running out meanwhile, so a takeover does not queue behind new callers.
	a := &attempt{backend: b, op: "resume", isResume: true, newClaim: newClaim, class: classUnlimited}
	return a.acquire(ctx, r)
}

// ReleaseHandle implements engine.Backend.
func (b *Backend) ReleaseHandle(ctx context.Context, handle string) error {
	// Nothing is stored, so any valid TTL will do.
	r, newClaim, err := b.claimFromHandle(handle, contract.Request{TTL: b.Limits().MinTTL})
	if err != nil {
		return err
	}
	if err := b.checkNameAndOpen(r.Name); err != nil {
		return err
	}
	// A Drop without a Try removes the lease of the handle: see Mover.Adopt.
	c := b.monitor(newClaim(r, func() {}))
	defer c.Close()
	err = b.retryRelease(ctx, idempotentDrop(c))
	return b.releaseError(ctx, r.Name, err)
}

// claimFromHandle decodes handle, and sends nothing. It returns r with the handle's name and mode,
// and a function that makes a claim on the handle's lease.
func (b *Backend) claimFromHandle(handle string, r contract.Request) (contract.Request, claimFunc, error) {
	h, err := contract.DecodeHandle(handle)
	if err != nil {
		return r, nil, err
	}
	if err := b.CheckName(h.Name); err != nil {
		return r, nil, err
	}
	mover, ok := b.store.(Mover)
	if !ok {
		return r, nil, errNoHandles
	}

	r.Name = h.Name
	r.Mode = backend.Exclusive
	if h.Shared {
		r.Mode = backend.Shared
	}
	// A takeover never waits in the queue: the lease is either there or lost.
	r.NoWait = true
	r.Wait = 0
	r.MaxAttempts = 0
	return r, func(r contract.Request, wake func()) Claim { return mover.Adopt(h, r, wake) }, nil
}
