package redisnode

import (
	"context"
	"net"
	"time"
)

const (
	// overlapInterval is the time between a holder's dials while none of them ends.
	overlapInterval = 250 * time.Millisecond
	// customOverlapInterval is that time for Options.Dial, which may include a TLS handshake, as go-redis's
	// dialer does. Each spare handshake makes a slow server slower.
	customOverlapInterval = 500 * time.Millisecond
)

// dialOverlapping starts a dial every interval during minDialLimit, and returns the result of the first
// that ends. A single dial whose SYN was dropped would miss the server's return for a second, and
// that is all the time that a holder has to reclaim its leases.
func dialOverlapping(ctx context.Context, interval time.Duration, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	decided := make(chan struct{})
	defer close(decided)
	began := time.Now()
	next := time.After(0)
	for {
		select {
		case first := <-results:
			return first.conn, first.err
		case <-next:
		}
		if time.Since(began)+interval < minDialLimit {
			next = time.After(interval)
		}
		go func() {
			conn, err := dial(ctx)
			select {
			case results <- result{conn, err}:
			case <-decided:
				if err == nil {
					conn.Close()
				}
			}
		}()
	}
}
