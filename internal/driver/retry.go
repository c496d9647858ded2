package driver

import (
	"context"
	"time"

	"example.com/redlock/internal/shared/wait"
)

// gracePeriod is how long a caller that gives up still waits for its request in flight, and then
// for the undo. Cancelling at once is worse: the request might take effect after its undo.
const gracePeriod = 500 * time.Millisecond

// requestFunc sends one request to the store.
type requestFunc func(context.Context) error

// backoff returns a random delay that doubles with n: 8 to 16 ms for 0, and 256 to 512 ms from 5 on.
func backoff(n int) time.Duration {
	return wait.Jitter(wait.Backoff(n, 16*time.Millisecond, 512*time.Millisecond))
}

// redialBackoff returns for how long a store may still fail requests after an outage of the given length, because it
// has not dialled again. The stores for etcd and ZooKeeper follow this rule in their own dialling code.
func redialBackoff(outage time.Duration) time.Duration { return min(outage/20, time.Second) }

// probeWait returns how much longer a call waits for one more probe, if its time to retry is limit and ends after
// left. A try of its own would be sooner, but the cost of an outage would then grow with the number of calls.
func (h *health) probeWait(limit, left time.Duration) time.Duration {
	interval := max(wait.LastingBackoff(h.downFor()+left), maxProbeInterval)
	const answerTime = 200 * time.Millisecond
	return min(interval+answerTime, limit/2) // a short limit must stay short in a long outage
}

// retry calls request until its result is no outage, ctx ends or timeout is over. It backs off
// between the calls, and returns the last result. timeout is that of a storeTimeout.
func (h *health) retry(ctx context.Context, timeout time.Duration, request requestFunc) error {
	t := h.withTimeout(ctx, timeout)
	defer t.stop()
	for failures := 0; ; failures++ {
		err := t.blame(request(t))
		if !isOutage(err) {
			return err
		}
		delay := backoff(failures)
		if delay >= time.Until(t.due()) {
			return err
		}
		if !wait.Sleep(t, delay) {
			return err
		}
	}
}

// withGracePeriod returns a context that ends a gracePeriod after ctx, and a function that ends it at once.
func withGracePeriod(ctx context.Context) (context.Context, func()) {
	delayed, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(gracePeriod, cancel) })
	return delayed, func() {
		stop()
		cancel()
	}
}
