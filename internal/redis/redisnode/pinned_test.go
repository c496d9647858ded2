package redisnode

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// pinnedTo returns a node and its connection, under a fake clock. The server answers a DEL with toPing.
func pinnedTo(t *testing.T, toPing string) (*Node, protocol.Connection) {
	dial := func(context.Context, string, string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go answer(theirs, func(args []any) string {
			if args[0] == "DEL" {
				return toPing
			}
			return "+PONG\r\n"
		})
		return ours, nil
	}
	n, err := openOne("redis://server", &Options{BestEffort: true, Dial: dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	if _, err := n.conn.Do(t.Context(), "PING"); err != nil {
		t.Fatal(err)
	}
	c, err := n.conn.pin(protocol.Keyspace{Namespace: "redlock"})
	if err != nil {
		t.Fatal(err)
	}
	return n, c
}

func TestPingEndsAUselessConnection(t *testing.T) {
	for reply, want := range map[string]bool{
		":0\r\n":                     false,
		"-BUSY running a script\r\n": false,
		"-READONLY a replica\r\n":    true,
		"-MOVED 1000 other:6379\r\n": true,
		"":                           true,
	} {
		synctest.Test(t, func(t *testing.T) {
			_, c := pinnedTo(t, reply)
			closed := false
			c.OnClose(func() { closed = true })
			began := time.Now()
			c.Ping()
			synctest.Wait()
			if took := time.Since(began); closed != want || took > time.Second {
				t.Errorf("reply %q: closed is %v after %v", reply, closed, took)
			}
		})
	}
}

func TestPinnedCallDoesNotTakeTheNextConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, c := pinnedTo(t, "")
		c.Ping()
		if _, err := n.conn.Do(t.Context(), "PING"); err != nil {
			t.Fatal(err)
		}
		_, err := n.Call(t.Context(), &protocol.Call{Connection: c, Ops: []protocol.Op{{Kind: protocol.Acquire, Name: "x"}}})
		if failure, ok := errors.AsType[*protocol.CallError](err); !ok || failure.Sent {
			t.Errorf("got %v, want a call that was not sent", err)
		}
	})
}
