package quorum

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/testutil/testaid"
)

// These tests put a checked client, the newcomer, beside a service that uses best effort.

const (
	longTTL = 10 * time.Minute
	// pastQuarantine is longer than a quarantine with the default settings.
	pastQuarantine = time.Minute
)

// service is a best-effort client whose settings conflict with the default configuration.
type service struct {
	name    string
	plain   bool
	request contract.Request
	// conflict is the text with which errors describe the conflicting setting.
	conflict string
}

var services = []service{
	{"long TTL", false, contract.Request{Name: "import", TTL: longTTL}, "a TTL of "},
	{"long TTL, shared", false, contract.Request{Name: "import", TTL: longTTL, Mode: backend.Shared}, "a TTL of "},
	{"plain keys", true, contract.Request{Name: "import", TTL: 10 * time.Second}, "plain keys"},
}

// open returns a process of the service.
func (s service) open(c *memCluster) *Backend {
	return c.openWith(&Config{BestEffort: true, PlainKeys: s.plain}, nil)
}

// wantUnharmed checks that held is still valid, and that a new process of the service gets a lock.
func (s service) wantUnharmed(c *memCluster, held contract.Lease) {
	c.t.Helper()
	key := protocol.Keyspace{Namespace: "redlock", Plain: s.plain}.Lease(s.request.Name)
	for _, n := range c.nodes {
		if _, left, _ := n.Get(key); left < s.request.TTL/2 {
			c.t.Errorf("the lease has %v left on %s, want at least %v", left, n.Name(), s.request.TTL/2)
		}
	}
	if err := held.Extend(c.t.Context()); err != nil {
		c.t.Errorf("the service has lost its lease: %v", err)
	}
	c.acquire(s.open(c), contract.Request{Name: "other", TTL: s.request.TTL})
}

// forEachService runs test in a bubble for each service, on one node and on three.
func forEachService(t *testing.T, test func(t *testing.T, c *memCluster, s service)) {
	for _, s := range services {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s, %d nodes", s.name, nodes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { test(t, newBlankNodes(t, nodes), s) })
			})
		}
	}
}

// contents returns the keys of all nodes except traces, with the values of those that are strings.
func (c *memCluster) contents() map[string]string {
	synctest.Wait()
	all := make(map[string]string)
	for _, n := range c.nodes {
		for _, key := range n.Keys() {
			if !strings.HasSuffix(key, ":trace") { // each renewal changes it
				all[n.Name()+" "+key], _, _ = n.Get(key)
			}
		}
	}
	return all
}

func TestInspectingChangesNothingOnNodesWithoutAConfiguration(t *testing.T) {
	forEachService(t, func(t *testing.T, c *memCluster, s service) {
		held := c.acquire(s.open(c), s.request)
		before := c.contents()
		operator := c.open(nil)
		for range 3 {
			// Of a lease under a plain key, this client sees only the trace.
			if st, err := operator.Inspect(t.Context(), "import"); err != nil || !st.Held || st.Disputed != s.plain {
				t.Errorf("Inspect returned %+v, %v, want it held and Disputed = %v", st, err, s.plain)
			}
			_, _ = operator.List(t.Context(), "")
			_, _ = operator.Doctor(t.Context())
			operator.Nodes(t.Context())
			_ = operator.Break(t.Context(), "mistyped", false)
			c.nodes[0].ShiftClock(time.Second)
			time.Sleep(pastQuarantine)
		}
		_ = operator.Close(t.Context())
		after := c.contents()
		if !maps.Equal(before, after) {
			t.Errorf("inspecting changed the nodes\nbefore: %v\n after: %v", before, after)
		}
		s.wantUnharmed(c, held)
	})
}

func TestInspectionsShareAReadOnlyHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankCluster(t)
		var hellos atomic.Int64
		operator := c.open(func(_ int, n *memnode.Client) Node { return countingHellos{n, &hellos} })
		for range 100 {
			if _, err := operator.Inspect(t.Context(), "x"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Millisecond)
		}
		if hellos.Load() != 1 {
			t.Errorf("got %d hellos, want 1", hellos.Load())
		}
	})
}

type countingHellos struct {
	Node
	count *atomic.Int64
}

func (n countingHellos) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	n.count.Add(1)
	return n.Node.Hello(ctx, h)
}

func TestABackendThatHasInspectedCanLock(t *testing.T) {
	for _, initialised := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newBlankNodes(t, 3)
			c.delay(20 * time.Millisecond)
			b := c.open(nil)
			if _, err := b.Inspect(t.Context(), "x"); err != nil {
				t.Fatal(err)
			}
			limit := pastQuarantine
			if initialised {
				c.open(nil).Init(t.Context(), backend.InitOptions{})
				limit = 200 * time.Millisecond
			}
			began := time.Now()
			c.acquire(b, request10s)
			if took := time.Since(began); took > limit {
				t.Errorf("initialised: %v: took %v, want at most %v", initialised, took, limit)
			}
		})
	}
}

func TestACompatibleCheckedClientCoexistsWithBestEffort(t *testing.T) {
	testaid.Long(t, "it polls through a long quarantine for each kind of service")
	forEachService(t, func(t *testing.T, c *memCluster, s service) {
		held := c.acquire(s.open(c), s.request)
		synctest.Wait()
		newcomer := c.openWith(&Config{MaxTTL: longTTL, PlainKeys: s.plain}, nil)
		if _, err := try(t, newcomer); err == nil || !strings.Contains(err.Error(), "--best-effort") || errors.Is(err, lockerr.ErrUndeclared) {
			t.Errorf("during the quarantine: got %v, want an error that suggests --best-effort and is not ErrUndeclared", err)
		}
		c.acquire(newcomer, request10s)
		s.wantUnharmed(c, held)
	})
}

func TestAPlainKeyOfAnotherNamespaceIsNotShortened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankCluster(t)
		rival := c.openWith(&Config{PlainKeys: true}, nil)
		rival.Init(t.Context(), backend.InitOptions{})
		s := services[0]
		c.acquire(c.openWith(&Config{BestEffort: true, PlainKeys: true, Namespace: "other"}, nil), s.request)
		if _, err := rival.Acquire(t.Context(), contract.Request{Name: s.request.Name, TTL: time.Second, NoWait: true}); !errors.Is(err, lockerr.ErrHeld) {
			t.Errorf("got %v, want ErrHeld", err)
		}
		if _, left, _ := c.nodes[0].Get(s.request.Name); left < longTTL/2 {
			t.Errorf("the lease has %v left, want at least %v", left, longTTL/2)
		}
	})
}

// A frame that reaches a restarted node leaves a counter there, as a best-effort lock would.
func TestTheCountersOfCheckedClientsAreNoSignOfBestEffort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		b := c.open(nil)
		_ = c.acquire(b, request10s).Release(t.Context())
		c.nodes[0].Wipe()
		_, _ = try(t, b)
		_ = b.Close(t.Context())
		if _, counted := c.contents()["n0 redlock:counters"]; !counted {
			t.Fatal("no frame has reached the node")
		}
		job := c.open(nil)
		if _, err := try(t, job); !errors.Is(err, lockerr.ErrQuarantined) || strings.Contains(err.Error(), "in use") {
			t.Errorf("got %v, want an ErrQuarantined that does not call the node in use", err)
		}
		c.acquire(job, request10s)
	})
}

func TestNodesAndDoctorSayThatBestEffortIsInUse(t *testing.T) {
	forEachService(t, func(t *testing.T, c *memCluster, s service) {
		c.acquire(s.open(c), s.request)
		synctest.Wait()
		for _, standing := range []string{"new", "quarantined"} {
			operator := c.open(nil)
			if state := operator.Nodes(t.Context())[0]; state.Standing != standing || !strings.Contains(fmt.Sprint(state.Err), "in use with best effort") {
				t.Errorf("got %+v, want the standing %q and an error that best effort is in use", state, standing)
			}
			findings, err := operator.Doctor(t.Context())
			text := fmt.Sprint(findings)
			if !strings.Contains(text, "in use with best effort") || strings.Contains(text, "redlock init") || strings.Contains(text, "votes failure no lock") {
				t.Errorf("%s: got the findings %s, want them to report best effort, without suggesting init or failing the votes check", standing, text)
			}
			if !errors.Is(err, lockerr.ErrQuarantined) || errors.Is(err, lockerr.ErrUndeclared) {
				t.Errorf("%s: got %v, want ErrQuarantined and not ErrUndeclared", standing, err)
			}
			_, _ = try(t, operator) // as if the operator had forgotten --best-effort
			_ = operator.Close(t.Context())
		}
	})
}

func TestAnAnnouncementIsSentOnlyIfTheNodeLacksIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankCluster(t)
		for _, want := range []int64{3, 1} { // the first process announces each longer TTL
			var hellos atomic.Int64
			b := c.openWith(&Config{BestEffort: true}, func(_ int, n *memnode.Client) Node { return countingHellos{n, &hellos} })
			for _, seconds := range []time.Duration{10, 10, 5, 60, 10, 60} {
				_ = c.acquire(b, contract.Request{Name: "x", TTL: seconds * time.Second}).Release(t.Context())
				synctest.Wait()
			}
			if hellos.Load() != want {
				t.Errorf("%d hellos, want %d", hellos.Load(), want)
			}
		}
	})
}

// A reclaim leaves no counter behind.
func TestAReclaimedLeaseIsProtected(t *testing.T) {
	for _, force := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, s := newBlankCluster(t), services[0]
			held := c.acquire(s.open(c), s.request)
			c.nodes[0].Restart(false)
			time.Sleep(5 * time.Second)
			rival := c.open(nil)
			if state := rival.Init(t.Context(), backend.InitOptions{Force: force})[0]; (state.Err == nil) != force {
				t.Errorf("forced: %v: got %+v, want Init to succeed only when forced", force, state)
			}
			_, _ = try(t, rival)
			if _, left, _ := c.nodes[0].Get("redlock:{import}"); left < time.Until(held.Deadline()) {
				t.Errorf("forced: %v: the lease has %v left, want at least %v", force, left, time.Until(held.Deadline()))
			}
		})
	}
}

func TestATTLThatWasRefusedIsNotAnnounced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		service := c.openBestEffort()
		_ = c.acquire(service, request10s).Release(t.Context())
		if _, err := service.Acquire(t.Context(), services[0].request); !errors.Is(err, lockerr.ErrMismatch) {
			t.Fatalf("got %v, want ErrMismatch", err)
		}
		c.nodes[0].Restart(false)
		time.Sleep(5 * time.Second)
		c.wantInit(backend.InitOptions{}, "")
	})
}

func TestCloseDoesNotWaitToAnnounceToAFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newBlankNodes(t, 3)
		b := c.openBestEffort()
		_ = c.acquire(b, request10s).Release(t.Context())
		synctest.Wait()
		c.nodes[2].Freeze()
		defer c.nodes[2].Thaw()
		_ = c.acquire(b, services[0].request).Release(t.Context())
		began := time.Now()
		_ = b.Close(t.Context())
		if took := time.Since(began); took > time.Second {
			t.Errorf("Close took %v, want at most 1s", took)
		}
	})
}

// The Lua scripts need the longest TTL to know for how long they must not shorten a shared lease.
func TestScriptsKnowTheLongestTTL(t *testing.T) {
	if protocol.LongestTTL != option.LongestTTL.Milliseconds() {
		t.Errorf("scripts assume %d ms, but options allow %v", protocol.LongestTTL, option.LongestTTL)
	}
}
