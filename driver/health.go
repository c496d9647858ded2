package driver

import (
	"context"
	"errors"
	"sync"
	"time"

	"example.com/redlock/backend"
)

// The pause between two probes is a quarter of the outage so far, within these bounds.
const (
	minProbePause = 5 * time.Millisecond
	maxProbePause = 200 * time.Millisecond
)

// health knows whether the store is down. While it is, one request at a time is let through as a
// probe, and the others wait until one is answered. So an outage costs the same for any number of
// leases and callers.
type health struct {
	// Renewals probe by themselves. Tries may fail where renewals work, as on a store that is full.
	renewals, others prober

	mu sync.Mutex // guards what follows
	// answers counts the requests that the store has answered.
	answers uint64
	outage  *outage // nil while the store is up
}

// outage is one time without answers.
type outage struct {
	began time.Time
	// err is the latest failure. health.mu guards it.
	err error
	// over is closed by the first answer.
	over chan struct{}
}

// prober spaces the probes of one kind of request.
type prober struct {
	// turn holds one while a request waits to be the next probe. It guards next.
	turn chan struct{}
	next time.Time
}

func newHealth() *health {
	return &health{renewals: prober{turn: make(chan struct{}, 1)}, others: prober{turn: make(chan struct{}, 1)}}
}

// request is one call of a method of a claim.
type request struct {
	health *health
	// answers is health.answers at its start.
	answers uint64
}

func (h *health) begin() request {
	h.mu.Lock()
	defer h.mu.Unlock()
	return request{h, h.answers}
}

// end learns from the outcome of a request. A failure is not the store's if other requests were
// answered meanwhile, or if the caller has cut it off.
func (r request) end(ctx context.Context, err error) {
	h := r.health
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case errors.Is(err, backend.ErrOverloaded): // a store knows that without asking
	case !isOutage(err):
		h.answers++
		if h.outage != nil {
			close(h.outage.over)
			h.outage = nil
		}
	case h.answers != r.answers, errors.Is(ctx.Err(), context.Canceled):
	case h.outage == nil:
		h.outage = &outage{began: time.Now(), err: err, over: make(chan struct{})}
	default:
		h.outage.err = err
	}
}

// refusal is the error for a request that is not sent because the store is down, and otherwise nil.
func (h *health) refusal() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.outage == nil {
		return nil
	}
	return heldBack{h.outage.err}
}

// heldBack is the failure of another request, which stands for this one.
type heldBack struct{ error }

func (e heldBack) Unwrap() []error { return []error{e.error, ErrUnsent} }

// admit returns nil when the store is up, or the request is to be the probe. It waits for timeout at most.
func (h *health) admit(ctx context.Context, renewal bool, timeout time.Duration) error {
	h.mu.Lock()
	o := h.outage
	h.mu.Unlock()
	if o == nil {
		return nil
	}
	p := &h.others
	if renewal {
		p = &h.renewals
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if p.await(ctx, o) {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return heldBack{o.err}
}

// await reports whether a request may go before ctx ends.
func (p *prober) await(ctx context.Context, o *outage) bool {
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-o.over:
		return true
	case <-ctx.Done():
		return false
	}
	select {
	case <-time.After(time.Until(p.next)):
		p.next = time.Now().Add(min(max(time.Since(o.began)/4, minProbePause), maxProbePause))
		return true
	case <-o.over:
		return true
	case <-ctx.Done():
		return false
	}
}

// watched is a claim whose requests tell health how the store is.
type watched struct {
	Claim
	health *health
}

func (w watched) Try(ctx context.Context) (Turn, error) {
	r := w.health.begin()
	turn, err := w.Claim.Try(ctx)
	r.end(ctx, err)
	return turn, err
}

func (w watched) Renew(ctx context.Context) (time.Duration, error) {
	r := w.health.begin()
	lasts, err := w.Claim.Renew(ctx)
	r.end(ctx, err)
	return lasts, err
}

func (w watched) Drop(ctx context.Context) error {
	r := w.health.begin()
	err := w.Claim.Drop(ctx)
	if !errors.Is(err, backend.ErrLost) { // a store may know without asking that there is nothing to drop
		r.end(ctx, err)
	}
	return err
}
