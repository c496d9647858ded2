package redisnode

import (
	"context"
	"sync"
	"time"

	"example.com/redlock/internal/shared/wait"
)

// breaker spaces out the tries at a sentinel or a member of a cluster that keeps failing. Package quorum does that
// for a node, but these servers are also asked on behalf of nodes that work. The zero value is ready for use.
type breaker struct {
	mu sync.Mutex // guards what follows
	// err is the failure of the last try, or nil. The times are valid only with it.
	err                   error
	failingSince, lastTry time.Time
}

// admit returns the last failure if it is too early for another try. Otherwise the caller tries, and calls record.
// It is never too early for an urgent try, on which leases depend.
func (b *breaker) admit(urgent bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !urgent && b.err != nil && time.Since(b.lastTry) < wait.LastingBackoff(b.lastTry.Sub(b.failingSince)) {
		return b.err
	}
	b.lastTry = time.Now()
	return nil
}

// record notes the result of a try under ctx. A try that was cancelled says nothing about the server.
func (b *breaker) record(ctx context.Context, err error) {
	if err != nil && ctx.Err() == context.Canceled {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.err == nil {
		b.failingSince = time.Now()
	}
	b.err = err
}
