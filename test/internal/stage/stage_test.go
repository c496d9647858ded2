package stage_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/history"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// crashing is a lock that ends its process, in the way that the name says.
type crashing struct{}

func (crashing) Acquire(_ context.Context, r client.Request) (client.Lease, error) {
	if r.Name == "exit" {
		os.Exit(3)
	}
	_ = syscall.Kill(os.Getpid(), syscall.SIGTERM) // the test hangs if this fails
	select {}
}

func TestMain(m *testing.M) {
	client.Main(map[client.Kind]client.Opener{
		"crashing": func(context.Context, client.Target, client.Config) (client.Lock, error) { return crashing{}, nil },
	})
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// twoClients starts one Redis and two clients.
func twoClients(t *testing.T, cfg client.Config) (s *stage.Stage, a, b *stage.Client) {
	t.Helper()
	need.Installed(t, need.Redis)
	t.Parallel()
	servers, err := setup.StartRedis(t.Context(), 1, redisserver.Options{})
	must(t, err)
	s, err = stage.New(servers)
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	must(t, s.Init(t.Context(), cfg))
	a, err = s.StartClient("A", cfg)
	must(t, err)
	b, err = s.StartClient("B", cfg)
	must(t, err)
	return s, a, b
}

// beginWork takes the lock and reads.
func beginWork(t *testing.T, c *stage.Client) *stage.Lease {
	t.Helper()
	lease, err := c.Acquire(t.Context(), client.Request{Name: "job"})
	must(t, err)
	must(t, lease.Read())
	return lease
}

func check(t *testing.T, s *stage.Stage) (history.History, *history.Report) {
	t.Helper()
	h, err := s.History()
	must(t, err)
	return h, history.Check(h, 0)
}

func TestASuspendedHolderWritesLateButDoesNotHold(t *testing.T) {
	const ttl = 6 * time.Second // the second holder must outlast the stalls of a busy machine
	s, a, b := twoClients(t, client.Config{Kind: client.Checked, TTL: ttl})
	first := beginWork(t, a)
	end := s.Begin(history.Fault, a.Name, "suspended")
	must(t, a.Freeze())
	second := beginWork(t, b)
	must(t, second.Write())
	must(t, a.Thaw())
	end()
	must(t, first.Write())
	if err := first.Read(); !errors.Is(err, stage.ErrEnded) {
		t.Errorf("a read after the suspension returned %v, want ErrEnded", err)
	}

	h, r := check(t, s)
	if len(r.Violations) > 0 || len(r.StaleWrites) != 1 || r.Refusals != 1 {
		t.Errorf("want only a stale write without the gate, and its refusal by the gate: %+v", r)
	}
	calls := h.Calls()
	if calls[0].Hold.To < calls[0].Wait.From+ttl*9/10 || calls[0].Work.To < calls[1].Hold.From {
		t.Errorf("the hold must last until the deadline, and the work beyond it: %+v, then %+v", *calls[0], *calls[1])
	}
}

func TestAFlushGivesTheNaiveLockTwoHolders(t *testing.T) {
	s, a, b := twoClients(t, client.Config{Kind: client.Naive, TTL: time.Minute})
	first := beginWork(t, a)
	end := s.Begin(history.Fault, s.Nodes[0].Name, "flushed")
	must(t, fault.Flush(t.Context(), s.Nodes[0].Redis))
	end()
	beginWork(t, b)
	must(t, first.Read())

	// What a client has recorded outlasts it.
	must(t, a.Kill())
	if err := first.Write(); !errors.Is(err, client.ErrGone) {
		t.Errorf("a write of a dead client: got %v, want client.ErrGone", err)
	}
	if _, r := check(t, s); !r.Violates(history.Exclusion) {
		t.Errorf("no overlap: %+v", r)
	}
}

func TestAReleaseThatRedisDoesNotConfirmHasFailed(t *testing.T) {
	s, a, _ := twoClients(t, client.Config{Kind: client.Checked, TTL: 10 * time.Second})
	lease := beginWork(t, a)
	must(t, a.Link(s.Nodes[0]).Refuse(true))
	a.Link(s.Nodes[0]).Cut()
	if err := lease.Release(); err == nil {
		t.Fatal("Release has succeeded without a node")
	}
	if h, r := check(t, s); h.Calls()[0].FailedRelease == nil || r.Unconfirmed != 0 {
		t.Errorf("it is excused: %+v", h)
	}
}

func TestTheCrashOfAClientIsAnError(t *testing.T) {
	for how, want := range map[string]string{"exit": "exit status 3", "signal": "signal: terminated"} {
		s, err := stage.New(&setup.Setup{})
		must(t, err)
		c, err := s.StartClient("A", client.Config{Kind: "crashing", TTL: time.Second})
		must(t, err)
		if _, err := c.Acquire(t.Context(), client.Request{Name: how}); !errors.Is(err, client.ErrGone) {
			t.Errorf("%s: Acquire: got %v, want client.ErrGone", how, err)
		}
		if err := s.Close(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: Close: %v", how, err)
		}
	}
}
