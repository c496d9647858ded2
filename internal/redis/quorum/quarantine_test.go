package quorum

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// votes reports whether a node votes, as far as b can tell.
func votes(t *testing.T, b *Backend, i int) bool {
	t.Helper()
	return b.Nodes(t.Context())[i].Err == nil
}

// The quorum needs the restarted node. A caller gets that node's vote on its first retry after the quarantine, and
// never sooner.
func TestAQuarantineLastsItsFullLength(t *testing.T) {
	const (
		q       = 3020 * time.Millisecond
		nextTry = 520 * time.Millisecond // the longest back-off, plus the time to lift the quarantine
	)
	for _, off := range []time.Duration{0, time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			b, ms := newThreeNodeBackend(t, &Config{MaxTTL: 2 * time.Second})
			defer b.Close(t.Context())
			ms[2].Down(true)
			ms[0].ShiftClock(off)
			ms[0].Restart(false)
			restarted := time.Now()
			l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 2 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			if took := time.Since(restarted); took < q || took > q+nextTry {
				t.Errorf("with a clock %v off the node votes after %v, want %v", off, took, q)
			}
			_ = l.Release(t.Context())
		})
	}
}

// A silent node cannot report its tokens, and must not use up the time in which the other nodes are asked.
func TestASilentNodeKeepsNoOtherInQuarantine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ms []*memnode.Node
		var nodes []Node
		for _, name := range []string{"a", "b", "c", "d", "e"} {
			m := memnode.New(name)
			ms, nodes = append(ms, m), append(nodes, m.Client())
		}
		b, err := New(nodes, &Config{MaxTTL: 2 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		b.Init(t.Context(), backend.InitOptions{Force: true})
		ms[0].Restart(true)
		ms[4].Freeze()
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 2 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(3020*time.Millisecond + 2*time.Second)
		if !votes(t, b, 0) {
			t.Error("the restarted node does not vote after its quarantine")
		}
		ms[4].Thaw()
		_ = l.Release(t.Context())
		_ = b.Close(t.Context())
	})
}

// If nodes lose their data one after another until no quorum is left, their quarantines run concurrently.
func TestQuarantinesOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		take := func() {
			l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			_ = l.Release(t.Context())
		}
		take()
		begin := time.Now()
		for i, m := range ms {
			time.AfterFunc(time.Duration(i)*5*time.Second, m.Wipe)
		}
		time.Sleep(time.Second)
		take() // two still vote
		time.Sleep(5 * time.Second)
		take() // while this call waits, the third node loses its data too
		const q, helloInterval = 45300 * time.Millisecond, 10 * time.Second
		if took := time.Since(begin); took > 10*time.Second+q+helloInterval+2*time.Second {
			t.Errorf("locking resumed after %v, want about a minute because the quarantines overlap", took)
		}
		time.Sleep(helloInterval)
		for i := range ms {
			if !votes(t, b, i) {
				t.Errorf("node %d does not vote", i)
			}
		}
		_ = b.Close(t.Context())
	})
}

// A counter that once started from a clock is an ordinary counter from then on, so CounterOnly accepts a floor
// from it.
func TestCounterOnlyAcceptsCountersSeededFromAClock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, &Config{CounterOnly: true, MaxTTL: 2 * time.Second})
		for _, m := range ms {
			m.Restart(true)
		}
		for _, s := range b.Init(t.Context(), backend.InitOptions{Force: true}) {
			if s.Err != nil || !s.ByClock {
				t.Fatalf("Init returned %+v, want a voting node with ByClock set", s)
			}
		}
		ms[0].Restart(true)
		for range 8 {
			l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 2 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			_ = l.Release(t.Context())
			time.Sleep(time.Second)
		}
		if !votes(t, b, 0) {
			t.Error("the node is still quarantined, although the other nodes can report their counters")
		}
		_ = b.Close(t.Context())
	})
}

// One of two nodes is quarantined, so each round fails before the other node is asked. A fault of that other node
// must not count as an outage, and Acquire must keep waiting.
func TestANodeThatIsNotAskedIsNoOutage(t *testing.T) {
	for name, strike := range map[string]func(other *memnode.Node){
		"in quarantine, too": (*memnode.Node).Wipe,
		"down during a hello, then up again": func(other *memnode.Node) {
			time.AfterFunc(client.HelloInterval/2, func() { other.Down(true) })
			time.AfterFunc(client.HelloInterval+time.Second, func() { other.Down(false) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				first, other := memnode.New("a"), memnode.New("b")
				b := open(t, first.Client(), other.Client())
				mustInit(t, b)
				first.Wipe()
				strike(other)
				l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
				if err != nil {
					t.Fatal(err)
				}
				_ = l.Release(t.Context())
			})
		})
	}
}

// A request takes 750 ms in this test, as it does if it has to connect and log in first.
func TestQuarantineEndsOnDistantNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, cfg := newLetteredCluster(t), Config{Quorum: 3}
		c.open("abc", cfg).Init(t.Context(), backend.InitOptions{Force: true})
		c.at["a"].Wipe()
		for _, m := range c.at {
			m.Delay(750 * time.Millisecond)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		l, err := c.open("abc", cfg).Acquire(ctx, contract.Request{Name: "x", TTL: 30 * time.Second})
		if err != nil {
			t.Fatal(err)
		}
		if l.TokenByClock() {
			t.Error("the token is clock-based, want the other nodes to get enough time to report their tokens")
		}
	})
}

// With CounterOnly, two nodes stay in quarantine because too few others know the tokens. Waiting cannot help,
// so this is an outage. No caller waits for longer than ConnectWait, whether or not it waits for holders.
func TestCallersDoNotWaitForAStuckQuarantine(t *testing.T) {
	for _, noWait := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b, ms := newThreeNodeBackend(t, &Config{CounterOnly: true})
			_ = mustAcquire(t, b, "x", "").Release(t.Context())
			ms[0].Restart(false)
			ms[1].Restart(false)
			begun := time.Now()
			_, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, NoWait: noWait, Wait: time.Hour})
			const q = 45300 * time.Millisecond
			if took := time.Since(begun); !errors.Is(err, lockerr.ErrQuarantined) || took < q || took > q+b.cfg.ConnectWait+5*time.Second {
				t.Errorf("NoWait %v: got %v after %v, want ErrQuarantined within about ConnectWait after %v", noWait, err, took, q)
			}
			_ = b.Close(t.Context())
		})
	}
}

// Another client starts the quarantine, but this client still reports it.
func TestRestartSeenByAnotherFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		told := 0
		b, ms := newThreeNodeBackend(t, &Config{Observer: func(e backend.Event) {
			if e.Kind == backend.EventNodeQuarantined {
				told++
			}
		}})
		take := func(b *Backend) {
			l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait() // waits for the third node, because Acquire returns after two grants
			_ = l.Release(t.Context())
			synctest.Wait()
		}
		o, err := New([]Node{ms[0].Client(), ms[1].Client(), ms[2].Client()}, nil)
		if err != nil {
			t.Fatal(err)
		}
		take(b)
		take(o)
		ms[2].Restart(false)
		take(o)
		take(b)
		if told != 1 {
			t.Errorf("got EventNodeQuarantined %d times, want once", told)
		}
		_ = b.Close(t.Context())
		_ = o.Close(t.Context())
	})
}

// A snapshot of the machine or DEBUG RELOAD restores old data in the same server process. A client that has
// seen a larger token from the node quarantines it instead of counting its vote.
// Faults: F15.
func TestARolledBackNodeLosesItsVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		quarantined := make(chan string, 9)
		b, ms := newThreeNodeBackend(t, &Config{Observer: func(e backend.Event) {
			if e.Kind == backend.EventNodeQuarantined {
				quarantined <- e.Node
			}
		}})
		take := func(name string) fence.Token {
			l, err := b.Acquire(t.Context(), contract.Request{Name: name, TTL: 10 * time.Second})
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			_ = l.Release(t.Context())
			return l.Token()
		}
		restore := ms[1].Snapshot()
		last := take("x")
		restore()
		for range 3 {
			token := take("x")
			if token <= last {
				t.Errorf("got token %v, want more than %v", token, last)
			}
			last = token
		}
		if len(quarantined) != 1 || <-quarantined != "b" {
			t.Error("the rolled-back node b was not quarantined exactly once, or another node was")
		}
		_ = b.Close(t.Context())
	})
}
