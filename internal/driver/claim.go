package driver

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// claimFunc makes a claim. It has the signature of Store.Claim.
type claimFunc func(r contract.Request, wake func()) Claim

// monitoredClaim is a Claim that records the result of each request in the store's health.
type monitoredClaim struct {
	Claim
	health   *health
	readOnly *readOnlyWatch
}

func (b *Backend) monitor(c Claim) monitoredClaim { return monitoredClaim{c, b.health, &b.readOnly} }

func (c monitoredClaim) Try(ctx context.Context) (Turn, error) {
	before := c.health.snapshot()
	turn, err := c.Claim.Try(ctx)
	err = c.readOnly.judge(err)
	c.health.record(ctx, before, err)
	return turn, err
}

func (c monitoredClaim) Renew(ctx context.Context) (time.Duration, error) {
	before := c.health.snapshot()
	lasts, err := c.Claim.Renew(ctx)
	err = c.readOnly.judge(err)
	c.health.record(ctx, before, err)
	return lasts, err
}

func (c monitoredClaim) Drop(ctx context.Context) error {
	before := c.health.snapshot()
	err := c.readOnly.judge(c.Claim.Drop(ctx))
	// An ErrLost is no sign of life: a claim may know without a request that it has nothing to drop.
	if !errors.Is(err, lockerr.ErrLost) {
		c.health.record(ctx, before, err)
	}
	return err
}

// withClaimLock runs f while no other method of the claim runs, as Claim demands. It fails
// without running f if ctx ends during the wait, or if the backend is closed.
func (l *lease) withClaimLock(ctx context.Context, f func() error) error {
	leave := Queued(ctx)
	select {
	case l.claimLock <- struct{}{}:
		leave()
		defer func() { <-l.claimLock }()
	case <-ctx.Done():
		leave()
		return cmp.Or(context.Cause(l.backend.closed), ctx.Err())
	}
	if err := context.Cause(l.backend.closed); err != nil {
		return err
	}
	return f()
}

// sendWhileHeld runs request, which calls a method of the claim, if the lease is held. An ErrLost
// from the store loses the lease. After a success it calls onSuccessLocked, with mu held.
//
// An answer that comes after the lease has ended is ignored, so a lost lease stays lost. The error
// is then the reason for the end, and otherwise that of the request.
func (l *lease) sendWhileHeld(ctx context.Context, request func() error, onSuccessLocked func()) error {
	err := l.withClaimLock(ctx, func() error {
		if err := l.checkHeld(); err != nil {
			return err
		}
		return request()
	})

	l.mu.Lock()
	defer l.mu.Unlock()
	if endErr := l.checkHeldLocked(); endErr != nil {
		return endErr
	}
	switch {
	case err == nil:
		onSuccessLocked()
	case errors.Is(err, lockerr.ErrLost):
		l.loseLocked(err)
	}
	return cmp.Or(l.checkHeldLocked(), err)
}

// closeClaim closes the claim as soon as none of its methods runs.
func (l *lease) closeClaim() {
	l.claimLock <- struct{}{}
	defer func() { <-l.claimLock }()
	l.claim.Close()
}
