package quorum

import (
	"cmp"
	"context"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/option"
)

// Acquire implements backend.Backend. While somebody holds the name, or votes are split, it goes
// on for as long as the caller likes. If no quorum answers, it gives up after Config.ConnectWait.
func (b *Backend) Acquire(ctx context.Context, r backend.Request) (backend.Lease, error) {
	return b.take(ctx, "acquire", r, backend.Handle{})
}

// Resume implements backend.Backend.
func (b *Backend) Resume(ctx context.Context, handle string, r backend.Request) (backend.Lease, error) {
	h, err := backend.DecodeHandle(handle)
	if err != nil {
		return nil, err
	}
	r.Name, r.Mode, r.Wait, r.OnWait = h.Name, backend.Exclusive, 0, nil
	if h.Shared {
		r.Mode = backend.Shared
	}
	return b.take(ctx, "resume", r, h)
}

// take gets a new lease, or takes over that of a handle.
func (b *Backend) take(ctx context.Context, op string, r backend.Request, h backend.Handle) (backend.Lease, error) {
	if err := b.checkRequest(r); err != nil {
		return nil, err
	}
	begun := b.clock.Now()
	w := &waiter{op: op, ctx: ctx, limit: ctx, onWait: r.OnWait, begun: begun, news: make(chan struct{}, 1)}
	if r.Wait > 0 {
		var cancel context.CancelFunc
		w.limit, cancel = context.WithTimeout(ctx, r.Wait)
		defer cancel()
	}
	defer w.abandon()
	for {
		if !b.meet(ctx, r.TTL) {
			return nil, b.roster.Failure(op, r.Name, nil, b.stopReasons(ctx, nil)...)
		}
		l := &lease{backend: b, lost: r.Lost, waiter: w, attempt: b.client.NewAttempt(client.Request{
			Name: r.Name, Owner: r.Owner, Mode: protocol.Mode(r.Mode), ID: membership.NewID(), FormerID: h.ID,
			TTL: r.TTL, MinValidity: option.LeastValidity(r), MaxAttempts: r.MaxAttempts,
			NoWait: r.NoWait, NoRenew: r.NoRenew, Watched: r.OnWait != nil,
		})}
		l.attempt.Caller = l
		switch won, err := w.wait(l); {
		case err != nil:
			return nil, err
		case won:
			b.report.Event(backend.Event{Kind: backend.EventAcquired, Name: r.Name, Token: l.token, Took: b.clock.Now().Sub(begun)})
			w.unreturned = nil
			return l, nil
		}
	}
}

// checkRequest reports what in r cannot be done, before anything is sent.
func (b *Backend) checkRequest(r backend.Request) error {
	return cmp.Or(b.CheckName(r.Name), option.CheckTimes(r, b.Limits(), b.cfg.drift()))
}

// meet waits, the first time, until every node has been greeted or is silent. A node that would
// refuse our configuration must have had the chance to say so before the others grant. It reports
// whether the caller is to go on.
func (b *Backend) meet(ctx context.Context, ttl time.Duration) bool {
	if ctx.Err() != nil || b.isClosed() {
		return false
	}
	if b.met.Load() {
		return true
	}
	b.lock()
	for _, p := range b.peers {
		p.greetIfDue()
	}
	b.unlock()
	silence, cancel := context.WithTimeout(ctx, b.cfg.timeout(ttl, 0))
	defer cancel()
	for _, p := range b.peers {
		select {
		case <-p.met:
		case <-silence.Done():
		}
	}
	if ctx.Err() != nil {
		return false // the next caller has to wait, too
	}
	b.met.Store(true)
	return true
}
