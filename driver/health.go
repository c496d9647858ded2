package driver

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
)

const (
	// The pause between two probes is a quarter of the outage so far, within these bounds.
	minProbePause = 5 * time.Millisecond
	maxProbePause = 200 * time.Millisecond
	// fewFailing is how many claims may be failing for reasons of their own. More are an outage of the store.
	fewFailing = 64
)

// health knows whether the store is down. While it is, the claims that have failed do not all try
// again: one at a time is a probe, and the others rest until a request is answered. A claim that
// has not failed never rests, so names that are in trouble cannot harm the others.
type health struct {
	// Renewals probe by themselves. Tries may fail where renewals work, as on a store that is full.
	renewals, others prober

	mu     sync.Mutex // guards what follows
	count  tally
	outage *outage // nil while the store is up
	// failure is the latest one.
	failure error
}

// tally counts the requests that have ended.
type tally struct{ answers, failures uint64 }

// outage is one time without answers.
type outage struct {
	began time.Time
	// over is closed by the first answer.
	over chan struct{}
}

// prober spaces the probes of one kind of request.
type prober struct {
	// turn holds one while a claim waits to be the next probe. It guards next.
	turn    chan struct{}
	next    time.Time
	resting atomic.Int64
}

func newHealth() *health {
	return &health{renewals: prober{turn: make(chan struct{}, 1)}, others: prober{turn: make(chan struct{}, 1)}}
}

func (h *health) mark() tally {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.count
}

// failureSince returns the latest failure if there was one since a mark, and no answer.
func (h *health) failureSince(mark tally) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.count.answers != mark.answers || h.count.failures == mark.failures {
		return nil
	}
	return h.failure
}

// downFor is how long ago the present outage was noticed, or 0.
func (h *health) downFor() time.Duration {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.outage == nil {
		return 0
	}
	return time.Since(h.outage.began)
}

// note learns from a request that has begun at a mark. A failure is not the store's if other
// requests were answered meanwhile, or if the caller has cancelled it.
func (h *health) note(ctx context.Context, begun tally, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case errors.Is(err, backend.ErrOverloaded): // a store knows that without asking
	case !isOutage(err):
		h.count.answers++
		if h.outage != nil {
			close(h.outage.over)
			h.outage = nil
		}
	case h.count.answers == begun.answers && !errors.Is(ctx.Err(), context.Canceled):
		h.count.failures++
		h.failure = err
		if h.outage == nil {
			h.outage = &outage{began: time.Now(), over: make(chan struct{})}
		}
	}
}

// rest holds back a claim that has failed, until the store is up or the claim is to be the probe.
// One of few failing claims rests for timeout at most. rest reports false if ctx has ended first.
func (h *health) rest(ctx context.Context, p *prober, timeout time.Duration) bool {
	h.mu.Lock()
	o := h.outage
	h.mu.Unlock()
	if o == nil {
		return true
	}
	p.resting.Add(1)
	defer p.resting.Add(-1)
	for enough := time.After(timeout); ; {
		select {
		case p.turn <- struct{}{}:
			return p.probe(ctx, o)
		case <-o.over:
			return true
		case <-enough:
			if p.resting.Load() <= fewFailing {
				return true
			}
		case <-ctx.Done():
			return false
		}
	}
}

// probe waits until the next probe is due, and gives up the turn.
func (p *prober) probe(ctx context.Context, o *outage) bool {
	defer func() { <-p.turn }()
	if pause := time.Until(p.next); pause > 0 {
		select {
		case <-time.After(pause):
		case <-o.over:
			return true
		case <-ctx.Done():
			return false
		}
	}
	p.next = time.Now().Add(min(max(time.Since(o.began)/4, minProbePause), maxProbePause))
	return true
}

// watched is a claim whose requests tell health how the store is.
type watched struct {
	Claim
	health *health
}

func (w watched) Try(ctx context.Context) (Turn, error) {
	begun := w.health.mark()
	turn, err := w.Claim.Try(ctx)
	w.health.note(ctx, begun, err)
	return turn, err
}

func (w watched) Renew(ctx context.Context) (time.Duration, error) {
	begun := w.health.mark()
	lasts, err := w.Claim.Renew(ctx)
	w.health.note(ctx, begun, err)
	return lasts, err
}

func (w watched) Drop(ctx context.Context) error {
	begun := w.health.mark()
	err := w.Claim.Drop(ctx)
	if !errors.Is(err, backend.ErrLost) { // a store may know without asking that there is nothing to drop
		w.health.note(ctx, begun, err)
	}
	return err
}
