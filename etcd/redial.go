package etcd

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/connectivity"

	"example.com/redlock/internal/shared/wait"
)

// gRPC forgets its back-off once a connection is established, and dials again for the next request. If a member keeps
// dropping connections, watches and waiters would therefore dial it several times a second.

const (
	// redialMemory is the time without a redial after which the earlier ones no longer count.
	redialMemory = 5 * time.Second
	// maxRedialSpacing allows for a second connection after each redial, for the probe that follows a failed request. It is
	// short enough for waiters to keep their places.
	maxRedialSpacing = 2 * time.Second
	// freeRedials is how many redials may follow each other without a delay.
	freeRedials = 5
)

// redials spaces out the requests that make gRPC reconnect. The members share it, because each failed request probes
// them all. The zero value is ready for use.
type redials struct {
	mu sync.Mutex // guards what follows
	// count is the number of redials from first to last. last may be in the future.
	count       int
	first, last time.Time
}

// delay books a redial, and returns the time until it is due. Callers share a redial that is already booked. The time from
// one to the next is a tenth of the series so far.
func (r *redials) delay() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Before(r.last) {
		return r.last.Sub(now)
	}
	if now.Sub(r.last) > redialMemory {
		r.count, r.first = 0, now
	}
	var delay time.Duration
	if r.count++; r.count > freeRedials {
		delay = max(0, min(now.Sub(r.first)/10, maxRedialSpacing)-now.Sub(r.last))
	}
	r.last = now.Add(delay)
	return delay
}

// urgentKey marks a context whose requests never wait for a redial, because leases depend on them.
type urgentKey struct{}

func urgently(ctx context.Context) context.Context { return context.WithValue(ctx, urgentKey{}, true) }

func isUrgent(ctx context.Context) bool { return ctx.Value(urgentKey{}) != nil }

// liftDialLimits is for an urgent request that lacks a connection. It may need any member.
func (c *cluster) liftDialLimits() {
	for _, m := range c.members {
		m.dials.lift(time.Now())
	}
}

// await delays a request that would reconnect too soon. gRPC has its own back-off in all states but Idle.
func (r *redials) await(ctx context.Context, conn *connection) error {
	if conn.GetState() != connectivity.Idle || isUrgent(ctx) {
		return nil
	}
	if delay := r.delay(); delay > 0 && !wait.Sleep(ctx, delay) {
		return ctx.Err()
	}
	return nil
}

// currentLink returns the link for the next request, once that may be sent.
func (c *cluster) currentLink(ctx context.Context) (*link, error) {
	if isUrgent(ctx) {
		if l, open := c.current.peek(); !open || l.conn.GetState() != connectivity.Ready {
			c.liftDialLimits()
		}
	}
	l, err := c.current.get(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.redials.await(ctx, l.conn); err != nil {
		return nil, err
	}
	if l.ended() { // during the wait
		return c.current.get(ctx)
	}
	return l, nil
}
