package redisnode

// These tests state how long calls take on a bad connection. test/difftest has the same faults on
// real servers, where only outcomes can be checked.

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// badServers never answer a call. A nil one refuses connections.
var badServers = map[string]func(net.Conn){
	"down":          nil,
	"silent":        func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) },
	"after a login": acceptOnlyTheLogin,
}

func acceptOnlyTheLogin(conn net.Conn) {
	_, _ = conn.Read(make([]byte, 1024))
	_, _ = io.WriteString(conn, "+run_id:a\r\n")
	_, _ = io.Copy(io.Discard, conn)
}

// openOnPipes returns a node whose connections lead to server, and counts its dials.
func openOnPipes(t *testing.T, server func(net.Conn)) (*Node, *atomic.Int64) {
	var dials atomic.Int64
	n, err := openOne("redis://127.0.0.1:1", &Options{Dial: func(context.Context, string, string) (net.Conn, error) {
		dials.Add(1)
		if server == nil {
			return nil, errors.New("connection refused")
		}
		near, far := net.Pipe()
		go server(far)
		return near, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Close() })
	return n, &dials
}

// failingCall makes a call with a time limit, and returns how long it took to fail.
func failingCall(t *testing.T, n *Node, limit time.Duration) time.Duration {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	began := time.Now()
	call := &protocol.Call{Keys: protocol.Keyspace{Namespace: "redlock"}, Ops: []protocol.Op{{Kind: protocol.Inspect, Name: "x"}}}
	if _, err := n.Call(ctx, call); err == nil {
		t.Error("the call has succeeded")
	}
	return time.Since(began)
}

// Faults: B59.
func TestABadServerDelaysNoCallBeyondItsDeadline(t *testing.T) {
	const limit = 100 * time.Millisecond
	for name, server := range badServers {
		synctest.Test(t, func(t *testing.T) {
			n, _ := openOnPipes(t, server)
			want := limit
			if server == nil {
				want = 0
			}
			var slowest atomic.Int64
			var callers sync.WaitGroup
			for range 1200 {
				callers.Go(func() {
					if took := failingCall(t, n, limit); took > want {
						slowest.Store(int64(took))
					}
				})
			}
			callers.Wait()
			for range 40 { // until long after the node has given up its first connection
				if took := failingCall(t, n, limit); took > limit {
					slowest.Store(int64(took))
				}
			}
			if took := time.Duration(slowest.Load()); took > 0 {
				t.Errorf("%s: a call took %v", name, took)
			}
		})
	}
}

func TestCloseEndsACallAtOnce(t *testing.T) {
	const closedAfter = 10 * time.Millisecond
	for name, server := range badServers {
		synctest.Test(t, func(t *testing.T) {
			n, _ := openOnPipes(t, server)
			time.AfterFunc(closedAfter, func() { _ = n.Close() })
			if took := failingCall(t, n, time.Minute); took > closedAfter {
				t.Errorf("%s: the call took %v", name, took)
			}
		})
	}
}

func TestASilentConnectionIsSoonReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, dials := openOnPipes(t, acceptOnlyTheLogin)
		for began := time.Now(); dials.Load() < 2; {
			failingCall(t, n, 100*time.Millisecond)
			if took := time.Since(began); took > 2500*time.Millisecond {
				t.Fatalf("no new connection after %v", took)
			}
		}
	})
}

func TestASilentSubscriptionIsSoonGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := openOnPipes(t, func(conn net.Conn) {
			for _, reply := range []string{"+run_id:a\r\n", "*3\r\n+subscribe\r\n+x\r\n:1\r\n"} {
				_, _ = conn.Read(make([]byte, 1024))
				_, _ = io.WriteString(conn, reply)
			}
			_, _ = io.Copy(io.Discard, conn)
		})
		began, subscribed := time.Now(), false
		err := n.Listen(t.Context(), protocol.Keyspace{Namespace: "redlock"}, "client", func() { subscribed = true }, nil)
		if took := time.Since(began); !subscribed || err == nil || took > 3*time.Second {
			t.Errorf("subscribed: %v; ended after %v: %v", subscribed, took, err)
		}
	})
}
