package driver

import (
	"cmp"
	"context"

	"example.com/redlock/backend"
)

// Handle implements backend.Lease. The lease goes on if the store has no handles.
func (l *lease) Handle() (string, error) {
	mover, moves := l.backend.store.(Mover)
	if !moves {
		return "", errNoHandles
	}
	h := backend.Handle{Name: l.request.Name, Token: uint64(l.token), Shared: l.request.Mode == backend.Shared}
	err := l.alone(context.Background(), func() error { // a renewal under way must not meet the next owner
		if err := l.letGo(); err != nil {
			return err
		}
		h.ID = mover.Secret(l.claim.Claim)
		l.claim.Close()
		return nil
	})
	if err != nil {
		return "", l.backend.failure(context.Background(), "handle", h.Name, err)
	}
	return h.Encode()
}

// adopt reads a handle. It returns r for its lease, and what makes the claim.
func (b *Backend) adopt(handle string, r backend.Request) (backend.Request, func(backend.Request, func()) Claim, error) {
	h, err := backend.DecodeHandle(handle)
	mover, moves := b.store.(Mover)
	if err = cmp.Or(err, b.admit(h.Name)); err != nil || !moves {
		return r, nil, cmp.Or(err, errNoHandles)
	}
	r.Name, r.Mode, r.NoWait, r.Wait, r.MaxAttempts, r.OnWait = h.Name, backend.Exclusive, true, 0, 0, nil
	if h.Shared {
		r.Mode = backend.Shared
	}
	return r, func(r backend.Request, wake func()) Claim { return mover.Adopt(h, r, wake) }, nil
}

// Resume implements backend.Backend.
func (b *Backend) Resume(ctx context.Context, handle string, r backend.Request) (backend.Lease, error) {
	r, claim, err := b.adopt(handle, r)
	if err != nil {
		return nil, err
	}
	return b.take(ctx, &attempt{op: "resume", resumes: true, lane: holders, newClaim: claim}, r)
}

// ReleaseHandle implements backend.Backend.
func (b *Backend) ReleaseHandle(ctx context.Context, handle string) error {
	r, claim, err := b.adopt(handle, backend.Request{TTL: b.Limits().MinTTL})
	if err != nil {
		return err
	}
	c := watched{claim(r, func() {}), b.health}
	defer c.Close()
	return b.releaseError(ctx, r.Name, b.retryDrop(ctx, dropper(c)))
}
