package redlock

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/private"
	"example.com/redlock/internal/shared/wait"
)

func init() {
	private.Set(private.Funcs[Locker, Lease, Options, AcquireOptions, quorum.Node]{
		NewLocker: newLocker, OpenNodes: openNodes,
		ComposeInTurn: (*Locker).composeInTurn, Peek: (*Locker).peek, UntilClose: (*Locker).untilClose,
		LiveLeases: (*Locker).liveLeases, AfterEnd: (*Lease).afterEnd, DelayRelease: (*Lease).delayRelease,
		OwnerLabel: (*Locker).ownerLabel, Log: (*Locker).log, LastLoss: (*Lease).lastLoss,
		ComposeAfter: (*Locker).composeAfter, Followed: (*Locker).followed, WatchLeases: watchLeases,
		CloseTest: (*Locker).closeTest,
	})
}

// peek reads the slots and the queue of a semaphore.
func (lk *Locker) peek(ctx context.Context, r contract.PeekRequest) (contract.PeekResult, error) {
	return lk.backend.Peek(ctx, r)
}

// composeInTurn is composeAfter for a call that also waits inside the process. The overload rule therefore applies
// to the whole wait instead of a part, and Close cancels the context of choose. In place of o.OnWait, choose
// must call onWait, unless that is nil.
func (lk *Locker) composeInTurn(ctx context.Context, name string, o *AcquireOptions,
	choose func(ctx context.Context, acquire acquireFunc, onWait func(Wait)) (*Lease, error)) (*Lease, error) {
	whole, _, err := lk.request(name, o, false)
	if err != nil {
		return nil, err
	}
	return lk.compose(func() context.Context { return ctx }, whole, true, 0, func(acquire acquireFunc) (chosen *Lease, err error) {
		c := lk.beginComposedCall(ctx, whole)
		ctx, done := lk.untilClose(ctx)
		defer done()
		defer c.endTurn() // many callers hold leases at once, so only waiters count toward the limit
		_, err = c.wait(ctx, whole, func(ctx context.Context, r contract.Request) (_ contract.Lease, err error) {
			if chosen, err = choose(ctx, acquire, r.OnWait); err != nil {
				return nil, err
			}
			return chosen.held, nil
		})
		if err == nil {
			c.adopt(chosen)
		} else if errors.Is(context.Cause(ctx), ErrClosed) && !errors.Is(err, ErrClosed) { // Close came during the clean-up
			err = acquireError(name, err, ErrClosed)
		}
		return chosen, err
	})
}

// followed tells the Observer that a caller has waited for another caller in this process.
func (lk *Locker) followed(ctx context.Context, name string, took time.Duration, err error) {
	reporter, _ := lk.backend.Reporter()
	reporter.Followed(ctx, name, took, err)
}

// afterEnd calls f once, when l is no longer held in the store as far as this process is concerned. The context
// of l ends earlier, before the release is sent. l must be a part of a composed call, and f must not block.
func (l *Lease) afterEnd(f func()) {
	l.call.part.afterEnd.Store(&f)
	if l.ctx.Err() != nil {
		l.call.part.ended()
	}
}

// ended calls the function that was passed to afterEnd, if there is one. p may be nil.
func (p *part) ended() {
	if p == nil {
		return
	}
	if f := p.afterEnd.Swap(nil); f != nil {
		(*f)()
	}
}

// liveLeases returns the leases whose contexts have not ended, including the members of sets.
func (lk *Locker) liveLeases() (live []*Lease) {
	lk.mu.Lock()
	defer lk.mu.Unlock()
	for l := range lk.leases {
		if l.ctx.Err() == nil {
			live = append(live, l)
		}
	}
	return live
}

// closeTest is Close for the end of a test. Once the bodies of Do have returned, it releases the leases that the test
// has left behind, instead of waiting for them.
func (lk *Locker) closeTest(ctx context.Context) error {
	leases := lk.beginClose()
	limited, cancel := atLeast(ctx, closeGrace)
	defer cancel()
	if wait.Group(limited, &lk.bodies) {
		each(leases, func(l *Lease) error { return l.Release(ctx) }) // tests break leases and nodes
	}
	return lk.Close(ctx)
}

// ownerLabel returns the label of the leases whose AcquireOptions have no Owner.
func (lk *Locker) ownerLabel() string { return lk.owner }

// log returns the logger that writes to Options.Logger.
func (lk *Locker) log() *slog.Logger { return lk.logger }

// delayRelease makes Release wait until done is closed. It keeps the function that BeforeRelease has registered.
func (l *Lease) delayRelease(done <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := l.beforeRelease
	l.beforeRelease = func() {
		<-done
		if before != nil {
			before()
		}
	}
}

// lastLoss returns the latest time at which the store may have lost minimum holds, or zero if it knows of no loss.
func (l *Lease) lastLoss() time.Time { return l.held.LastLoss() }
