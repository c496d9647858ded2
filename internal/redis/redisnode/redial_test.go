package redisnode

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// redialForASecond says hello as a holder does while its server is away.
func redialForASecond(t *testing.T, url string, dial func(context.Context, string, string) (net.Conn, error)) {
	n, err := openOne(url, &Options{BestEffort: true, Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	n.probed.Store(true) // a holder's permissions have already been checked
	for began := time.Now(); time.Since(began) < time.Second; time.Sleep(client.RedialInterval) {
		if _, err := n.Hello(t.Context(), protocol.Hello{BestEffort: true, Urgent: true}); err == nil {
			t.Fatal("the server has answered")
		}
	}
}

func TestHolderDoesNotPileUpCallsOfTheDialHook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dials atomic.Int64
		redialForASecond(t, "redis://server", func(ctx context.Context, _, _ string) (net.Conn, error) {
			dials.Add(1)
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if got := dials.Load(); got != 2 {
			t.Errorf("%d dials, want 2", got)
		}
	})
}

func TestHolderDoesNotAskTheSentinelsAtEachRedial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var questions atomic.Int64
		redialForASecond(t, "redis+sentinel://sentinel/m", func(_ context.Context, _, address string) (net.Conn, error) {
			if address == "master:6379" {
				return nil, errors.New("connection refused")
			}
			ours, theirs := net.Pipe()
			go answer(theirs, func(args []any) string {
				if len(args) < 2 || args[1] != "GET-MASTER-ADDR-BY-NAME" {
					return "+OK\r\n"
				}
				questions.Add(1)
				return "*2\r\n+master\r\n+6379\r\n"
			})
			return ours, nil
		})
		if got := questions.Load(); got != 4 {
			t.Errorf("%d questions, want 4", got)
		}
	})
}
