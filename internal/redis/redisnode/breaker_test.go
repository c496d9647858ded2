package redisnode

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

func TestOnlyAHolderDialsAFailingServerAtEachHello(t *testing.T) {
	for _, url := range []string{"redis+sentinel://sentinel/m", "redis+cluster://member"} {
		synctest.Test(t, func(t *testing.T) {
			var dials atomic.Int64
			nodes, err := Open(url, &Options{Dial: func(context.Context, string, string) (net.Conn, error) {
				dials.Add(1)
				return nil, errors.New("connection refused")
			}})
			if err != nil {
				t.Fatal(err)
			}
			for _, n := range nodes {
				defer n.Close()
			}
			dialsOf := func(hellos int, h protocol.Hello) int64 {
				for range hellos {
					if _, err := nodes[0].Hello(t.Context(), h); err == nil {
						t.Fatal("the server has answered")
					}
					time.Sleep(time.Second)
				}
				return dials.Swap(0)
			}
			dialsOf(60, protocol.Hello{})
			if got := dialsOf(60, protocol.Hello{}); got != 20 {
				t.Errorf("%s: %d dials in a minute, want 20", url, got)
			}
			if got := dialsOf(10, protocol.Hello{Urgent: true}); got != 10 {
				t.Errorf("%s: %d dials for 10 urgent hellos, want 10", url, got)
			}
		})
	}
}

// The slots of one master come back for the same try, and so may a hello and the poll of the sentinels.
func TestBreakerSharesATryInFlight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b breaker
		b.record(t.Context(), errors.New("connection refused"))
		time.Sleep(time.Minute)
		if _, err := b.admit(t.Context(), false); err != nil {
			t.Fatalf("the first caller got %v, want a try", err)
		}
		time.AfterFunc(time.Millisecond, func() { b.record(t.Context(), nil) })
		if _, err := b.admit(t.Context(), false); err != nil {
			t.Errorf("the second caller got %v although the server is back", err)
		}
	})
}
