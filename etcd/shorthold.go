package etcd

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"example.com/redlock/internal/shared/wait"
)

// closeHoldsTimeout bounds the wait of Close for short holds. It covers all of them if etcd has its
// default election timeout.
const closeHoldsTimeout = 2 * time.Second

// isShortHold reports whether a lease would make a minimum hold last much longer than the d that was asked for. etcd
// grants no less than 2 s by default, so a job with a period of 2 s would miss every other tick.
func isShortHold(d time.Duration, l lease) bool { return l.granted >= d*3/2 }

// shortHolds deletes the keys of short holds when their time is over. If that fails, or the process dies, the hold
// lasts until its lease expires. That is too long, but never too short.
type shortHolds struct {
	store *store

	mu      sync.Mutex            // guards pending
	pending map[string]*shortHold // by key
}

type shortHold struct {
	due    time.Time
	cancel context.CancelFunc
	// over is closed when the delete has ended, or was cancelled.
	over <-chan struct{}
}

// endAfter deletes key after d. The key is named after its lease, so it cannot belong to a later hold.
func (s *shortHolds) endAfter(key string, d time.Duration) {
	ctx, cancel := context.WithTimeout(s.store.lifeCtx, d+revokeTimeout)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending[key] = &shortHold{due: time.Now().Add(d), cancel: cancel, over: ctx.Done()}
	go func() {
		defer s.forget(key)
		if wait.Sleep(ctx, d) {
			_, _ = s.store.deleteIf(ctx, key)
		}
	}()
}

// forget cancels the delete of key, if one is pending.
func (s *shortHolds) forget(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if h := s.pending[key]; h != nil {
		h.cancel()
		delete(s.pending, key)
	}
}

// close waits for the holds that end soon, because a command exits right after its job.
func (s *shortHolds) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, closeHoldsTimeout)
	defer cancel()
	deadline, _ := ctx.Deadline()
	s.mu.Lock()
	holds := slices.Collect(maps.Values(s.pending))
	s.mu.Unlock()
	for _, h := range holds {
		if h.due.Before(deadline) {
			select {
			case <-h.over:
			case <-ctx.Done():
			}
		}
	}
}
