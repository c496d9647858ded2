package driver

import (
	"cmp"
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
)

// releaseLimit is how long Release waits for the store. It goes on in the background then.
const releaseLimit = 2500 * time.Millisecond

// letGo ends a lease that is held, and otherwise returns why it is not.
func (l *lease) letGo() error {
	return l.check(func() { l.end(backend.ErrReleased) })
}

// Release implements backend.Lease. It does not look at ctx: a caller that is being cancelled
// wants its lock given back all the same.
func (l *lease) Release(context.Context) error {
	begun := time.Now()
	held, err := l.release()
	if held {
		l.emit(backend.EventReleased, time.Since(begun), err)
	}
	return err
}

// release is Release without its event. held tells that this call has ended the lease.
func (l *lease) release() (held bool, _ error) {
	l.gone.Do(func() {
		switch err := l.letGo(); {
		case err == nil:
			held = true
			l.released = l.backend.releaseError(context.Background(), l.request.Name, l.giveBack(releaseLimit, nil))
		case errors.Is(err, backend.ErrLost):
			l.released = err
			if l.timer.Stop() { // the holder has stopped, so the others need not wait
				_ = l.giveBack(grace, nil)
			}
		default: // Handle has moved it
		}
	})
	return held, l.released
}

// giveBack is drop as a chore of its own.
func (l *lease) giveBack(limit time.Duration, trouble error) error {
	if !l.backend.begin() {
		l.closeClaim()
		return backend.ErrClosed
	}
	defer l.backend.chores.Done()
	return l.drop(limit, trouble)
}

func (b *Backend) releaseError(ctx context.Context, name string, err error) error {
	if err == nil {
		return nil
	}
	failure := b.failure(ctx, "release", name, err)
	failure.MayRemain = !errors.Is(err, backend.ErrLost)
	return failure
}

// drop removes the claim and closes it. After limit it returns the outage, and goes on for a TTL.
// Its caller is a chore. trouble is nil unless an outage has ended the lease.
func (l *lease) drop(limit time.Duration, trouble error) error {
	b, drop, timeout := l.backend, dropper(l.claim), l.timeout()
	try := b.dropping(timeout, trouble, func(ctx context.Context) error {
		return l.alone(ctx, func() error { return drop(ctx) })
	})
	err := retry(b.life, limit, try)
	if !isOutage(err) {
		l.closeClaim()
		return err
	}
	b.chores.Go(func() {
		_ = retry(b.life, l.request.TTL+timeout, try)
		l.closeClaim()
	})
	return err
}

// dropping returns a request of the lane of drops, for retry. It rests before each repetition, and
// also before its first run if the claim has failed already, with the error trouble.
func (b *Backend) dropping(timeout time.Duration, trouble error, request func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if trouble == nil || b.health.rest(ctx, &b.health.others, timeout) {
			trouble = b.gate.send(ctx, drops, timeout, request)
		}
		return trouble
	}
}

// retryDrop repeats a drop that does not go on in the background.
func (b *Backend) retryDrop(ctx context.Context, drop func(context.Context) error) error {
	return retry(ctx, askLimit, b.dropping(askLimit/2, nil, drop))
}

// dropper returns Drop for repeated use. A claim that is gone after an outage was dropped by the
// request whose answer was lost.
func dropper(c Claim) func(context.Context) error {
	unsure := false
	return func(ctx context.Context) error {
		err := c.Drop(ctx)
		if unsure && errors.Is(err, backend.ErrLost) {
			return nil
		}
		unsure = true
		return err
	}
}

// alone runs do when no other method of the claim runs, unless the store is closed.
func (l *lease) alone(ctx context.Context, do func() error) error {
	select {
	case l.using <- struct{}{}:
		defer func() { <-l.using }()
	case <-ctx.Done():
		return cmp.Or(context.Cause(l.backend.life), ctx.Err())
	}
	if err := context.Cause(l.backend.life); err != nil {
		return err
	}
	return do()
}

func (l *lease) closeClaim() {
	l.using <- struct{}{}
	defer func() { <-l.using }()
	l.claim.Close()
}
