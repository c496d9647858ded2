package quorum

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// helloRewriter rewrites a node's replies to hellos.
type helloRewriter struct {
	mu      sync.Mutex                       // guards all below
	rewrite func(*protocol.HelloReply) error // nil leaves the replies unchanged
	hellos  int
}

func (l *helloRewriter) hello(r memnode.Request) {
	r.Ask(func(reply any, err error) {
		l.mu.Lock()
		l.hellos++
		rewrite := l.rewrite
		l.mu.Unlock()
		said := reply.(protocol.HelloReply)
		if err == nil && rewrite != nil {
			err = rewrite(&said)
		}
		r.Answer(said, err)
	})
}

func (l *helloRewriter) setRewrite(rewrite func(*protocol.HelloReply) error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rewrite = rewrite
}

func (l *helloRewriter) asked() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.hellos
}

// eventLog is an Observer that records the events about nodes, except EventNodeVoting and EventNodeNotVoting.
type eventLog struct {
	mu     sync.Mutex
	events []backend.Event
}

func (l *eventLog) observe(e backend.Event) {
	if e.Node != "" && e.Kind != backend.EventNodeVoting && e.Kind != backend.EventNodeNotVoting {
		l.mu.Lock()
		l.events = append(l.events, e)
		l.mu.Unlock()
	}
}

// take returns the events so far and forgets them.
func (l *eventLog) take() []backend.Event {
	l.mu.Lock()
	defer l.mu.Unlock()
	events := l.events
	l.events = nil
	return events
}

// newBackendWithRewriter returns a backend whose third node is a helloRewriter.
func newBackendWithRewriter(t *testing.T) (*Backend, *helloRewriter, *memnode.Node, *eventLog) {
	t.Helper()
	a, b, c := memnode.New("a:1/0"), memnode.New("[::1]:2/0"), memnode.New("c:3/0")
	l, events := &helloRewriter{}, &eventLog{}
	q, err := New([]Node{a.Client(), b.Client(), c.Client().On(memnode.Hello, l.hello)}, &Config{Logger: slog.New(slog.DiscardHandler), Observer: events.observe})
	if err != nil {
		t.Fatal(err)
	}
	q.Init(t.Context(), backend.InitOptions{Force: true})
	return q, l, c, events
}

func evicting(r *protocol.HelloReply) error {
	r.Memory.Policy, r.Eviction = "allkeys-lru", protocol.Evicting
	return nil
}

func TestUnfitReasons(t *testing.T) {
	says := func(change func(*protocol.HelloReply)) func(*protocol.HelloReply) error {
		return func(r *protocol.HelloReply) error { change(r); return nil }
	}
	for _, test := range []struct {
		rewrite func(*protocol.HelloReply) error
		reason  backend.UnfitReason
		other   string
		text    string
	}{
		{func(*protocol.HelloReply) error {
			return &protocol.CallError{Unsupported: true, Err: errors.New("no SET PXAT")}
		},
			backend.UnfitVersion, "", "no SET PXAT"},
		{says(func(r *protocol.HelloReply) { r.Mode = "cluster" }), backend.UnfitMode, "", "server runs in cluster mode"},
		{says(func(r *protocol.HelloReply) { r.Role, r.Master = "slave", "x:1" }), backend.UnfitReplica, "x:1", "server is a replica of x:1"},
		{says(func(r *protocol.HelloReply) { r.Role, r.Master = "slave", "a:1" }), backend.UnfitReplica, "a:1/0", "server is a replica of a:1/0, which is a node itself"},
		{says(func(r *protocol.HelloReply) { r.Role, r.Master = "slave", "::1:2" }), backend.UnfitReplica, "[::1]:2/0", "server is a replica of [::1]:2/0, which is a node itself"},
		{evicting, backend.UnfitEviction, "", "server keeps evicting keys (maxmemory-policy is allkeys-lru); " + membership.OrBestEffort},
		{func(*protocol.HelloReply) error {
			return &protocol.CallError{Mode: "sentinel", Err: errors.New("ERR unknown command")}
		},
			backend.UnfitMode, "", "server runs in sentinel mode"},
		{func(*protocol.HelloReply) error {
			return &protocol.CallError{Denied: true, Err: errors.New("NOPERM eval")}
		},
			backend.UnfitPermission, "", "not permitted: NOPERM eval"},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, l, _, _ := newBackendWithRewriter(t)
			l.setRewrite(test.rewrite)
			s := b.Nodes(t.Context())[2]
			var u *backend.UnfitError
			if s.Standing != standingUnfit || !errors.As(s.Err, &u) || u.Reason != test.reason || u.Other != test.other ||
				s.Err.Error() != "server not usable: "+test.text {
				t.Errorf("want %q, other %q, %q; got %+v", test.reason, test.other, test.text, s)
			}
			if !errors.Is(s.Err, lockerr.ErrUnfit) || errors.Is(s.Err, lockerr.ErrNotPermitted) != (test.reason == backend.UnfitPermission) {
				t.Errorf("got %v, want it to match ErrUnfit, and ErrNotPermitted only if a permission is missing", s.Err)
			}
			_ = b.Close(t.Context())
		})
	}
}

// A change of configuration needs the unfit node too, and the error says so.
func TestReconfigureOfAnUnfitNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l, _, _ := newBackendWithRewriter(t)
		l.setRewrite(func(*protocol.HelloReply) error {
			return &protocol.CallError{Denied: true, Err: errors.New("NOPERM eval")}
		})
		_, err := b.Reconfigure(t.Context(), nil)
		if !errors.Is(err, lockerr.ErrNoQuorum) || !errors.Is(err, lockerr.ErrNotPermitted) {
			t.Errorf("got %v, want ErrNoQuorum and ErrNotPermitted", err)
		}
		_ = b.Close(t.Context())
	})
}

// A durable node needs a policy that evicts nothing, or no limit.
func TestMemorySettingsOfADurableNode(t *testing.T) {
	for memory, fit := range map[protocol.Memory]bool{
		{Limit: 0, Policy: "allkeys-lru"}: true, {Limit: 1, Policy: "noeviction"}: true,
		{Limit: 1, Policy: "volatile-lru"}: false, {Limit: -1, Policy: "volatile-lru"}: false,
	} {
		if err := membership.NotAsMarked(protocol.HelloReply{Durable: true, Memory: memory}); (err == nil) != fit {
			t.Errorf("%+v: got %v, want fit = %v", memory, err, fit)
		}
	}
}

func TestSameServerIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l, _, _ := newBackendWithRewriter(t)
		first := b.Nodes(t.Context())[0]
		l.setRewrite(func(r *protocol.HelloReply) error { r.RunID = first.RunID; return nil })
		// Which of the two is refused as the duplicate depends on which answers first.
		named := make(map[string]string)
		for _, s := range b.Nodes(t.Context()) {
			var u *backend.UnfitError
			if errors.As(s.Err, &u) && u.Reason == backend.UnfitSameServer {
				named[s.Node] = u.Other
			}
		}
		if len(named) != 1 || named["a:1/0"] != "c:3/0" && named["c:3/0"] != "a:1/0" {
			t.Errorf("got the duplicates %q, want either a or c to name the other", named)
		}
		_ = b.Close(t.Context())
	})
}

// A node in use is checked every ten seconds. It votes until it reports that it is unfit, and again once it is
// fit. Meanwhile a lease survives on the other nodes.
func TestANodeBecomesUnfitAndRecovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l, m, events := newBackendWithRewriter(t)
		lost := make(chan error, 1)
		held, err := b.Acquire(t.Context(), contract.Request{Name: "held", TTL: 6 * time.Second, Lost: func(err error) { lost <- err }})
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		asked := l.asked()
		time.Sleep(client.HelloInterval - time.Second)
		if got := l.asked(); got != asked {
			t.Errorf("got %d hellos within %v, want none", got-asked, client.HelloInterval)
		}
		l.setRewrite(evicting)
		time.Sleep(3 * time.Second) // past the next hello, but before the lease expires on the node
		got := events.take()
		if len(got) != 1 || got[0].Kind != backend.EventNodeRefused || got[0].Node != "c:3/0" || whyUnfit(got[0].Err) != backend.UnfitEviction {
			t.Errorf("got the events %+v, want one EventNodeRefused for c with UnfitEviction", got)
		}
		other := mustAcquire(t, b, "other", "")
		if _, _, ok := m.Get("redlock:{other}"); ok {
			t.Error("the unfit node voted")
		}
		time.Sleep(time.Minute)
		if _, _, ok := m.Get("redlock:{held}"); ok || len(lost) != 0 {
			t.Errorf("the lease is on the unfit node: %v and was lost %d times, want false and 0", ok, len(lost))
		}
		l.setRewrite(nil)
		time.Sleep(5 * time.Second) // a renewal, which comes every two seconds, finds it fit
		if got := events.take(); len(got) == 0 || got[0].Kind != backend.EventNodeAccepted || got[0].Node != "c:3/0" {
			t.Errorf("got the events %+v, want EventNodeAccepted for c first", got)
		}
		if _, _, ok := m.Get("redlock:{held}"); !ok {
			t.Error("the lease has not come back to the node")
		}
		for _, l := range []contract.Lease{held, other} {
			if err := l.Release(t.Context()); err != nil {
				t.Error(err)
			}
		}
		_ = b.Close(t.Context())
	})
}

// whyUnfit returns the reason of the UnfitError in err, or "" if there is none.
func whyUnfit(err error) backend.UnfitReason {
	var u *backend.UnfitError
	if !errors.As(err, &u) {
		return ""
	}
	return u.Reason
}

// An idle backend sends no hellos.
func TestIdleNodesAreNotAsked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l, _, _ := newBackendWithRewriter(t)
		use := func(name string) int {
			if err := mustAcquire(t, b, name, "").Release(t.Context()); err != nil {
				t.Error(err)
			}
			synctest.Wait()
			return l.asked()
		}
		before := use("x")
		time.Sleep(time.Hour)
		if got := l.asked(); got != before {
			t.Errorf("got %d hellos while idle, want none", got-before)
		}
		if got := use("y"); got != before+2 {
			t.Errorf("got %d hellos after an hour, want 2: one to check the node and one to store its clock record", got-before)
		}
		_ = b.Close(t.Context())
	})
}

// A node is used as before while a regular hello is unanswered. Until that check ends, only unanswered
// requests count against it.
func TestANodeVotesDuringARecheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l, m, _ := newBackendWithRewriter(t)
		_ = mustAcquire(t, b, "x", "").Release(t.Context())
		time.Sleep(client.HelloInterval)
		begun, free := make(chan struct{}), make(chan struct{})
		l.setRewrite(func(*protocol.HelloReply) error { close(begun); <-free; return nil })
		_ = mustAcquire(t, b, "y", "").Release(t.Context())
		<-begun
		z := mustAcquire(t, b, "z", "")
		if v, _, ok := m.Get("redlock:{z}"); !ok || !strings.Contains(v, ":") {
			t.Error("the node does not vote while a hello is in flight")
		}
		close(free)
		_ = z.Release(t.Context())
		_ = b.Close(t.Context())
	})
}

// A node has no vote for longer than a lease lasts, so the lease is expected to be missing there afterwards.
func TestNormalExpiryOnAnUnfitNodeIsNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, helloRewriter, c, events := newBackendWithRewriter(t)
		l := mustAcquire(t, q, "x", "")
		helloRewriter.setRewrite(evicting)
		const renewed = 10 * time.Second // a third of the TTL, at most
		time.Sleep(client.HelloInterval + renewed + 31*time.Second)
		if _, _, ok := c.Get("redlock:{x}"); ok {
			t.Fatal("the node still has the lease")
		}
		helloRewriter.setRewrite(nil)
		time.Sleep(3 * renewed) // renewals recheck the node, find the lease missing, and copy it there
		if _, _, ok := c.Get("redlock:{x}"); !ok {
			t.Fatal("the lease was not copied back to the node")
		}
		reports := func() (n int) {
			for _, e := range events.take() {
				if e.Kind == backend.EventVanished {
					n++
				}
			}
			return n
		}
		if n := reports(); n != 0 {
			t.Errorf("got EventVanished %d times for a normal expiry, want none", n)
		}
		c.Delete("redlock:{x}")
		time.Sleep(renewed + time.Second)
		if n := reports(); n != 1 {
			t.Errorf("a lease that was deleted was reported %d times, want once", n)
		}
		_ = l.Release(t.Context())
		_ = q.Close(t.Context())
	})
}
