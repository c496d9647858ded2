package redisnode

import (
	"context"
	"net"
	"time"

	"example.com/redlock/internal/redis/client"
)

// dialOverlapping starts a dial every client.RedialInterval, and returns the result of the first
// that ends. A single dial whose SYN was dropped would miss the server's return for a second, and
// that is all the time that a holder has to reclaim its leases.
func dialOverlapping(ctx context.Context, dial func(context.Context) (net.Conn, error)) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	decided := make(chan struct{})
	defer close(decided)
	next := time.After(0)
	for {
		select {
		case first := <-results:
			return first.conn, first.err
		case <-next:
		}
		if ctx.Err() == nil {
			next = time.After(client.RedialInterval)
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
