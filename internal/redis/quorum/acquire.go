package quorum

import (
	"cmp"
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/report"
)

// Acquire implements engine.Backend. While another client holds the lock or the votes are split,
// it waits for as long as ctx and r allow. If too few nodes answer, it fails after
// Config.ConnectWait, or immediately with Config.FailFast.
func (b *Backend) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	return b.acquire(ctx, "acquire", r, "")
}

// Resume implements engine.Backend.
func (b *Backend) Resume(ctx context.Context, handle string, r contract.Request) (contract.Lease, error) {
	h, err := contract.DecodeHandle(handle)
	if err != nil {
		return nil, err
	}
	r.Name = h.Name
	r.Mode = backend.Exclusive
	if h.Shared {
		r.Mode = backend.Shared
	}
	r.Wait = 0
	r.OnWait = nil
	return b.acquire(ctx, "resume", r, h.ID)
}

// acquire acquires a new lease or, if handleID is set, takes over the lease with that ID. op names the call in errors.
func (b *Backend) acquire(ctx context.Context, op string, r contract.Request, handleID string) (contract.Lease, error) {
	if err := cmp.Or(b.CheckName(r.Name), option.CheckTimes(r, b.Limits(), b.cfg.drift())); err != nil {
		return nil, err
	}
	part := report.PartOf(ctx)
	return b.reporter.Acquire(ctx, r.Name, part, b.clock, func(trace *report.Trace) (contract.Lease, error) {
		w := &waiter{op: op, ctx: ctx, waitCtx: ctx, onWait: r.OnWait, trace: trace, began: b.clock.Now(), changed: make(chan struct{}, 1)}
		w.part, w.logName = part, part.LogName(r)
		return b.awaitLease(w, r, handleID)
	})
}

// awaitLease runs attempts for w until the call ends. One attempt is enough, unless its lease has too little
// validity left when this goroutine sees it.
func (b *Backend) awaitLease(w *waiter, r contract.Request, handleID string) (contract.Lease, error) {
	if r.Wait > 0 {
		var cancel context.CancelFunc
		w.waitCtx, cancel = context.WithTimeout(w.ctx, r.Wait)
		defer cancel()
	}
	defer w.abandon()
	for {
		if !b.awaitFirstHellos(w.ctx, r.TTL) {
			w.endIfClosing(b)
			return nil, b.roster.Failure(w.op, r.Name, nil, b.stopReasons(w.ctx, b.currentOutage())...)
		}
		l := b.newLease(w, r, handleID)
		w.unreturned = l
		won, err := w.runAttempt(l)
		if err != nil {
			return nil, err
		}
		if won {
			w.unreturned = nil
			b.recordTTL(r.TTL)
			return l, nil
		}
	}
}

// newLease returns a lease for w to wait for. Its attempt has not begun.
func (b *Backend) newLease(w *waiter, r contract.Request, handleID string) *lease {
	attempt := b.machine.NewAttempt(client.Request{
		Name:        r.Name,
		Owner:       r.Owner,
		Mode:        protocol.Mode(r.Mode),
		ID:          membership.NewID(),
		HandleID:    handleID,
		TTL:         r.TTL,
		MinValidity: option.LeastValidity(r),
		MaxAttempts: r.MaxAttempts,
		NoWait:      r.NoWait,
		NoRenew:     r.NoRenew,
		Watched:     r.OnWait != nil,
	})
	l := &lease{backend: b, attempt: attempt, trace: w.trace, waiter: w, onLost: r.Lost}
	attempt.Caller = l
	return l
}
