package redisnode

import (
	"context"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// TestTagsNeverChange: they are part of stored keys. test/integration asks a server for their slots.
func TestTagsNeverChange(t *testing.T) {
	for slot, want := range map[int]string{0: "{3560}", 1000: "{18679}", 8500: "{543}", 15500: "{25869}", 16383: "{39296}"} {
		if got := tagOf(slot); got != want {
			t.Errorf("the tag of slot %d is %s, want %s", slot, got, want)
		}
	}
}

func TestFormsOfMoved(t *testing.T) {
	for refusal, want := range map[resp.Error]string{
		"MOVED 1000 10.0.0.2:6380":   "10.0.0.2:6380",
		"MOVED 1000 b.test:6380":     "b.test:6380",
		"MOVED 1000 fd00::2:6380":    "[fd00::2]:6380",
		"MOVED 1000 [fd00::2]:6380":  "[fd00::2]:6380",
		"MOVED 1000 :6380":           "[fd00::1]:6380",
		"MOVED 1000 ?:6380":          "",
		"MOVED 1000 b.test":          "",
		"MOVED 1000":                 "",
		"ASK 1000 10.0.0.2:6380":     "",
		"CLUSTERDOWN Hash slot:6380": "",
		"":                           "",
	} {
		got, ok := movedTo(refusal, "[fd00::1]:6379")
		if got != want || ok != (want != "") {
			t.Errorf("%q leads to %q, %v; want %q", refusal, got, ok, want)
		}
	}
}

// The replies of a fake cluster member to a command with a key.
const (
	saysNothing = ""
	saysAbsent  = ":0"
	saysDown    = "-CLUSTERDOWN The cluster is down"
	saysMoved   = "-MOVED 1000 b:6379"
	saysAsk     = "-ASK 1000 b:6379"
)

// fakeSlot returns a slot of a cluster with the hosts a, b and c. Its last known master is a.
func fakeSlot(t *testing.T, a, b, c string) *slot {
	u, err := redisurl.Parse("redis+cluster://a,b,c", nil)
	if err != nil {
		t.Fatal(err)
	}
	says := map[string]string{"a:6379": a, "b:6379": b, "c:6379": c}
	target := newTarget(u, &Options{})
	target.dial = func(_ context.Context, _, address string) (net.Conn, error) {
		client, member := net.Pipe()
		go serveAsMember(member, says[address])
		return client, nil
	}
	s := slotsOf(target)[0]
	s.identity.recordMaster(s.number, fakeView("a:6379"))
	return s
}

func fakeView(address string) *clusterView {
	return &clusterView{address: address, nodeIDs: map[string]bool{"id": true}}
}

func serveAsMember(conn net.Conn, says string) {
	if says == saysNothing {
		io.Copy(io.Discard, conn)
		return
	}
	answer(conn, func(args []any) string {
		switch {
		case args[0] == "CLUSTER":
			return "*1\r\n*3\r\n:0\r\n:16383\r\n*3\r\n+a\r\n:6379\r\n+id\r\n"
		case args[0] != "EXISTS" && args[0] != "EVALSHA":
			return "+OK\r\n"
		case len(args) > 2:
			return "-CROSSSLOT Keys in request don't hash to the same slot\r\n"
		}
		return says + "\r\n"
	})
}

func TestSearchForAMaster(t *testing.T) {
	for name, tt := range map[string]struct {
		a, b, c string
		want    string // the address, or how the error begins
		within  time.Duration
	}{
		"it has stayed":           {saysAbsent, saysNothing, saysNothing, "a:6379", 0},
		"it has moved":            {saysMoved, saysAbsent, saysNothing, "b:6379", 0},
		"it is being moved":       {saysAsk, saysAbsent, saysAbsent, "a:6379", 0},
		"the last one is frozen":  {saysNothing, saysAbsent, saysMoved, "b:6379", nextMemberAfter},
		"the last one is cut off": {saysDown, saysAbsent, saysMoved, "b:6379", 0},
		"a frozen one is not waited for while the cluster is down": {
			saysNothing, saysDown, saysDown, "CLUSTERDOWN", nextMemberAfter,
		},
		"a circle": {saysMoved, saysMoved, saysMoved, "MOVED", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				got := foundBy(t, fakeSlot(t, tt.a, tt.b, tt.c))
				if took := time.Since(began); !strings.HasPrefix(got, tt.want) || took > tt.within {
					t.Errorf("got %q after %v, want %q within %v", got, took, tt.want, tt.within)
				}
			})
		})
	}
}

func foundBy(t *testing.T, s *slot) string {
	conn, err := s.find(t.Context())
	if err != nil {
		return err.Error()
	}
	conn.Close()
	return conn.address
}

// TestADialFunctionThatSpeaksTLSItself fails with errors of TLS, although the URL has none.
func TestADialFunctionThatSpeaksTLSItself(t *testing.T) {
	s := fakeSlot(t, saysNothing, saysNothing, saysNothing)
	s.target.dial = func(context.Context, string, string) (net.Conn, error) {
		return nil, x509.HostnameError{Certificate: &x509.Certificate{}, Host: "a"}
	}
	_, err := s.find(t.Context())
	if _, told := errors.AsType[x509.HostnameError](err); !told {
		t.Errorf("got %v", err)
	}
}

// The URL names a master by its host, and MOVED by its IP address. Two searches may end at either.
func TestASubscriptionEndsNoConnectionForCommands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := fakeSlot(t, saysAbsent, saysAbsent, saysNothing)
		c := newConn(s.target)
		c.route = &route{find: s.find}
		defer c.Close()
		if _, err := c.Do(t.Context(), "PING"); err != nil {
			t.Fatal(err)
		}
		s.identity.recordMaster(s.number, fakeView("b:6379"))
		subscription, err := c.connectToNode(t.Context(), false)
		if err != nil {
			t.Fatal(err)
		}
		defer subscription.Close()
		if _, err := c.Do(t.Context(), "PING"); err != nil || c.address() != "a:6379" {
			t.Errorf("commands go to %s: %v", c.address(), err)
		}
	})
}

// A second connection must not make a proxy such as Envoy look like another cluster, because that outage would hide
// the advice to use best effort.
func TestAServerWithoutAnyIDIsAdmittedAgain(t *testing.T) {
	for runID, want := range map[string]bool{"": true, "before a restart": false} {
		s := fakeSlot(t, saysAbsent, saysAbsent, saysAbsent)
		first := &clusterView{address: "a:6379", runID: runID}
		s.identity.adopt(first)
		s.identity.recordMaster(s.number, first)
		if got := s.identity.admit(s.number, &clusterView{address: "a:6379"}, nil); got != want {
			t.Errorf("after a server with the run_id %q: admitted is %v, want %v", runID, got, want)
		}
	}
}
