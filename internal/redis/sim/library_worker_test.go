package sim

import (
	"context"
	"errors"
	"time"

	"example.com/redlock"
)

// work acquires a lock, holds it for a while, and then releases it or moves it to another Locker.
func (r *libraryRun) work(ctx context.Context, client int) {
	span := int((r.longestTTLOf(client) - r.MinTTL).Milliseconds()) + 1
	o := &redlock.AcquireOptions{
		TTL: r.MinTTL + time.Duration(r.intN(span))*time.Millisecond, Wait: r.upTo(2 * r.MaxTTL), NoRenew: r.intN(3) == 0,
	}
	if r.intN(3) == 0 {
		o.Wait = redlock.NoWait
	}
	if r.chance(r.Readers) {
		o.Mode = redlock.Shared
	}
	callCtx, cancel := context.WithTimeout(ctx, r.upTo(2*r.MaxTTL))
	defer cancel()
	name := r.intN(r.Names)
	lk, called := r.locker(client), r.now()
	l, err := lk.Acquire(callCtx, lockNames[name], o)
	if err != nil {
		r.countError(lk, err)
		advanceTime(r.upTo(r.MinTTL / 2))
		return
	}
	shared := o.Mode == redlock.Shared
	h := r.beginHold(&Hold{Name: name, Client: client, Shared: shared, Token: uint64(l.Token()), ByClock: l.TokenByClock(), Called: called})
	r.hold(lk, l, !o.NoRenew)
	r.endHold(h, l)
	if r.intN(4) == 0 && o.TTL <= r.MaxTTL { // a checked client cannot resume a longer lease
		r.move(l, h)
		return
	}
	if err := l.Release(ctx); err != nil && !errors.Is(err, redlock.ErrLost) {
		r.count("release failed")
	}
}

// hold waits for a random time, or until the lease ends.
func (r *libraryRun) hold(lk *wiredLocker, l *redlock.Lease, renewed bool) {
	wanted := time.NewTimer(r.upTo(r.MaxHold))
	defer wanted.Stop()
	select {
	case <-wanted.C:
	case <-l.Context().Done():
		switch {
		case lk.crashed.Load():
			r.count("crash: while holding")
		case r.Reclaims && renewed:
			r.violation("reclaim: a lease has ended: %v", context.Cause(l.Context()))
		default:
			r.count("lost")
		}
	}
}

// move resumes the lease that was held as h in a random Locker.
func (r *libraryRun) move(l *redlock.Lease, h *Hold) {
	handle, err := l.Handle()
	if err != nil {
		return
	}
	client, called := r.intN(r.Clients), r.now()
	lk := r.locker(client)
	moved, err := lk.Resume(context.Background(), handle, nil)
	if err != nil {
		r.countError(lk, err)
		return
	}
	r.count("moved")
	h = r.beginHold(&Hold{
		Name: h.Name, Client: client, Shared: h.Shared, Token: uint64(moved.Token()), ByClock: moved.TokenByClock(), Called: called,
	})
	const renewed = true
	r.hold(lk, moved, renewed)
	r.endHold(h, moved)
	_ = moved.Release(context.Background())
}

// beginHold adds h to the history.
func (r *libraryRun) beginHold(h *Hold) *Hold {
	r.count("granted")
	if h.Shared {
		r.count("granted shared")
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.counts.addEither(r.bestEffort(h.Client), "granted: best-effort", "granted: checked")
	r.highestToken = max(r.highestToken, h.Token)
	h.Start = r.now()
	r.history = append(r.history, h)
	return h
}

func (r *libraryRun) endHold(h *Hold, l *redlock.Lease) {
	deadline := l.Deadline()
	r.mu.Lock()
	defer r.mu.Unlock()
	h.End, h.Deadline = r.now(), r.instant(deadline)
}

// countError counts an error of Acquire or Resume, and reports one that the faults do not explain.
func (r *libraryRun) countError(lk *wiredLocker, err error) {
	r.checkVotes(err)
	switch {
	case errors.Is(err, redlock.ErrHeld):
		r.count("held")
	case errors.Is(err, redlock.ErrQuarantined):
		r.count("quarantined")
	case errors.Is(err, redlock.ErrNoQuorum):
		r.count("no quorum")
	case errors.Is(err, redlock.ErrLost): // of a handle
		r.count("moved too late")
	case errors.Is(err, context.DeadlineExceeded):
		r.count("context over")
	case errors.Is(err, redlock.ErrClosed) && lk.crashed.Load():
		r.count("crash: while acquiring")
	case errors.Is(err, redlock.ErrMismatch) && r.isReconfiguring():
		r.count("mismatch")
	case errors.Is(err, redlock.ErrUnfit) && r.Evictions:
		r.count("keeps evicting")
	default:
		r.violation("unexpected error: %v", err)
	}
}

func (r *libraryRun) intN(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rnd.IntN(n)
}

func (r *libraryRun) chance(p float64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rnd.Float64() < p
}

func (r *libraryRun) upTo(d time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Duration(r.rnd.Int64N(int64(d))) + 1
}
