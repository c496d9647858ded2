package quorum

import (
	"context"
	"errors"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// Resume implements backend.Backend.
func (b *Backend) Resume(ctx context.Context, handle string, r backend.Request) (backend.Lease, error) {
	h, err := backend.DecodeHandle(handle)
	if err != nil {
		return nil, err
	}
	r.Name, r.Mode = h.Name, backend.Exclusive
	if h.Shared {
		r.Mode = backend.Shared
	}
	if err := b.checkRequest(r); err != nil {
		return nil, err
	}
	w := &waiter{backend: b, op: "resume", req: r, limit: ctx, begun: b.clock.Now()}
	if err := b.meet(ctx, r.TTL); err != nil {
		return nil, w.stopped(ctx, nil)
	}
	b.saw(h.Token)
	defer w.giveBackUnreturned()
	a := w.takeOver(ctx, h)
	w.last = a
	if a.giveUp() {
		a.releaseFormer(h.ID)
		w.report(a)
		return a, nil
	}
	w.noteUndoing(a)
	v := a.verdict()
	reasons := ctxReasons(ctx)
	if b.isClosed() && len(reasons) == 0 {
		reasons = []error{backend.ErrClosed}
	}
	switch {
	case v.fatal != nil && !errors.Is(v.fatal, backend.ErrForeignKey):
		reasons = append(reasons, v.fatal)
	case b.refused(v.votes):
		reasons = append(reasons, backend.ErrLost)
	case len(reasons) == 0 || v.quarantined:
		reasons = append(reasons, v.reason())
	}
	return nil, w.failed(v, reasons...)
}

// takeOver has the nodes hand the lease of h to a fresh attempt, and goes on for ConnectWait
// while too few of them answer. The attempt has the same id each time: a node that has handed
// the lease over says so again.
func (w *waiter) takeOver(ctx context.Context, h backend.Handle) *attempt {
	b, id := w.backend, newID()
	a := b.tryTakeOver(ctx, h, w.req, id)
	defer w.unblock()
	for tries := 0; a.unanswered() && b.clock.Now().Sub(w.begun) < b.cfg.ConnectWait; tries++ {
		w.blocked(a.verdict())
		timer := time.NewTimer(core.Backoff(tries, 0, false, 0, random()))
		select {
		case <-timer.C:
			w.noteUndoing(a)
			before := a
			a = b.tryTakeOver(ctx, h, w.req, id)
			a.inherit(before)
		case <-ctx.Done():
			timer.Stop()
			return a
		case <-b.closing.Done():
			timer.Stop()
			return a
		}
	}
	return a
}

// tryTakeOver asks all nodes to hand the lease of h to an attempt with that id, and returns
// it once it is decided, or ctx has ended.
func (b *Backend) tryTakeOver(ctx context.Context, h backend.Handle, r backend.Request, id string) *attempt {
	a := b.start(r, id, protocol.Op{
		Kind: protocol.Replace, Name: r.Name, ID: h.ID, NewID: id, TTL: r.TTL.Milliseconds(),
		Proposal: b.propose(), Owner: r.Owner,
	})
	select {
	case <-a.settled:
	case <-ctx.Done():
	}
	return a
}

// unanswered reports whether the round is lost because too few nodes answered, for no reason
// that another try would meet again.
func (a *attempt) unanswered() bool {
	a.mu.Lock()
	defer a.unlock()
	v := a.readVotes()
	useless := countOutcome(v.votes, backend.OutcomeRefused) + countOutcome(v.votes, backend.OutcomeQuarantined)
	return a.phase == undoing && v.fatal == nil && useless <= len(v.votes)-a.backend.cfg.Quorum
}

// inherit has a, which was tried under the same id as the attempt before, give back also what
// only that one has asked for.
func (a *attempt) inherit(before *attempt) {
	before.mu.Lock()
	lanes := slices.Clone(before.lanes)
	before.unlock()
	a.mu.Lock()
	defer a.unlock()
	for i := range a.lanes {
		l := &a.lanes[i]
		if l.touched || !lanes[i].touched {
			continue
		}
		l.touched, l.freed, l.ends = true, lanes[i].freed, lanes[i].ends
		if a.phase == undoing && !a.keepsVotes { // it was decided already, and has released the others
			a.send(i, a.releaseOf(a.id))
		}
	}
}

// releaseFormer has nodes that do not hand the lease over release it: under the id that the
// handle had they would keep it from being stored there, and from being free in the end.
func (a *attempt) releaseFormer(id string) {
	a.mu.Lock()
	defer a.unlock()
	if a.phase != holding {
		return
	}
	for i := range a.lanes {
		if l := &a.lanes[i]; !a.holding.Held(i) {
			l.touched, l.ends = true, a.backend.clock.Now().Add(a.backend.cfg.MaxTTL)
			a.releaseDead(i, id)
		}
	}
}
