package quorum

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// A lost wake-up message delays a waiter only until its timer fires.
// Faults: B97, F59.
func TestLostWakeUpsFallBackToTheTimer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b, ts := c.openTapped()
		held := c.acquire(c.open(nil), request10s)
		q := &waiters{cluster: c}
		for i := range 5 {
			q.wait(i, b, 0)
		}
		ts.dropWakes.Store(true)
		released := time.Now()
		_ = held.Release(t.Context())
		q.want(5)
		if took := time.Since(released); took > 5*1100*time.Millisecond {
			t.Errorf("five hand-overs took %v, want at most 5.5s", took)
		}
	})
}

// The next waiter is delayed only until its timer fires.
// Faults: B97.
func TestSubscriptionsCutAtAnyMoment(t *testing.T) {
	const callers, hold, rtt = 60, 10 * time.Millisecond, time.Millisecond
	for seed := range scaled[uint64](2, 20) {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			c.delay(rtt)
			processes := []*Backend{c.open(nil), c.open(nil)}
			held := c.acquire(processes[0], request10s)
			q := &waiters{cluster: c}
			for i := range callers {
				q.wait(i, processes[i%2], hold)
			}
			released := time.Now()
			_ = held.Release(t.Context())
			for rnd := rand.New(rand.NewPCG(3, seed)); q.served() < callers; time.Sleep(time.Duration(rnd.IntN(10)) * time.Millisecond) {
				c.nodes[rnd.IntN(3)].CutListeners()
			}
			q.wg.Wait()
			if waited := q.longest(released, hold); waited > beat+rtt {
				t.Errorf("seed %d: waited for %v, want at most %v", seed, waited, beat+rtt)
			}
			c.wantNoKeys(10 * time.Second)
		})
	}
}

// A waiter misses a wake that is published before its subscription is active. It therefore asks the nodes
// again once it has subscribed, so that it does not miss its turn.
// Faults: B97.
func TestSubscribedWhileTheHolderReleases(t *testing.T) {
	const away = 200 * time.Millisecond // the one-way latency of a subscription
	for after := time.Duration(0); after <= 3*away; after += away / 8 {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			b := c.open(func(_ int, n *memnode.Client) Node { return slowToListen(n, away) })
			began := time.Now()
			c.holdFor(c.open(nil), after)
			_ = c.acquire(b, request10s).Release(t.Context())
			if took := time.Since(began); took > max(after, 2*away) {
				t.Errorf("released after %v, served after %v, want at most %v", after, took, max(after, 2*away))
			}
		})
	}
}

// slowToListen returns n with a network delay in each direction for subscriptions.
func slowToListen(n *memnode.Client, away time.Duration) Node {
	return n.On(memnode.Listen, func(r memnode.Request) {
		s := r.Body.(memnode.Subscription)
		r.Body = memnode.Subscription{Got: s.Got, Ready: func() {
			time.Sleep(away)
			s.Ready()
		}}
		time.Sleep(away)
		r.Pass()
	})
}

// Clients of other libraries delete their keys without waking any waiter.
func TestForeignHoldersArePolled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &memCluster{t: t}
		for i := range 3 {
			c.nodes = append(c.nodes, memnode.New(fmt.Sprint("n", i)))
		}
		b := c.openWith(&Config{PlainKeys: true}, nil)
		b.Init(t.Context(), backend.InitOptions{Force: true})
		for _, m := range c.nodes {
			m.Set("x", "theirs", time.Minute)
		}
		q := &waiters{cluster: c}
		q.wait(0, b, 0)
		q.wait(1, b, 0)
		time.Sleep(5 * time.Second)
		deleted := time.Now()
		for _, m := range c.nodes {
			m.Delete("x")
		}
		q.want(2)
		if took := q.at[0].Sub(deleted); took > 100*time.Millisecond {
			t.Errorf("the waiter noticed the deletion after %v, want at most 100ms", took)
		}
	})
}

// wake delivers a wake-up message for waiter from every node to b, as if the messages had been delayed.
func wake(b *Backend, waiter string) {
	for _, p := range b.peers {
		p.handleWake(protocol.Wake{Client: b.id, Name: "x", Place: protocol.Place{Waiter: waiter, Client: b.id}.String()})
	}
	synctest.Wait()
}

// A late wake-up message does not affect its waiter's lease, either while the lease is held or after Handle.
func TestALateWakeCostsNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		l := c.acquireAfterWait(b)
		waiter := idOf(l)[:protocol.WaiterDigits]
		wake(b, waiter)
		time.Sleep(beat) // it has left the queue
		wake(b, waiter)
		handle, err := l.Handle()
		if err != nil {
			t.Fatal(err)
		}
		wake(b, waiter)
		if err := c.resume(b, handle, request10s.TTL).Release(t.Context()); err != nil {
			t.Error(err)
		}
		c.wantNoKeys(time.Second)
	})
}

// The first place belongs to a running process, but to none of its callers. The process removes the place
// when it gets a wake for it, which the release causes or, if that wake is lost, the next heartbeat.
func TestAnOrphanedPlaceIsRemoved(t *testing.T) {
	for lost, bound := range map[bool]time.Duration{false: time.Millisecond, true: beat} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			b, ts := c.openTapped()
			held := c.acquireOnAll(c.open(nil))
			place := protocol.Place{Waiter: membership.NewID()[:protocol.WaiterDigits], Client: b.id}
			for _, m := range c.nodes {
				guard, _, _ := m.Get(b.keys.Guard())
				r, err := m.Call(t.Context(), &protocol.Call{Keys: b.keys, Guard: guard, MaxTTL: b.roster.Conf.MaxTTL, Ops: []protocol.Op{
					{Kind: protocol.Enter, Name: "x", Place: place.String(), Ticket: 1},
				}})
				if err != nil || r.Answers[0].Code != protocol.Held {
					t.Fatalf("Enter returned %+v, %v, want the answer Held", r, err)
				}
			}
			time.AfterFunc(betweenHeartbeats, func() {
				ts.dropWakes.Store(lost)
				_ = held.Release(t.Context())
				time.AfterFunc(time.Millisecond, func() { ts.dropWakes.Store(false) })
			})
			r := request10s
			r.Wait = betweenHeartbeats + bound
			c.acquire(b, r)
		})
	}
}

// All subscriptions of a process are cut for so long that the nodes drop its places. Each of its
// waiters enters again, with the ticket that it had.
func TestPlacesComeBackWithTheSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		ts := newTaps()
		b, other := c.open(ts.wrap), c.open(nil)
		held := c.acquire(other, request10s)
		q := &waiters{cluster: c}
		for i, process := range []*Backend{b, b, b, other} {
			q.wait(i, process, time.Millisecond)
		}
		ts.cutOff.Store(true)
		for _, m := range c.nodes {
			m.CutListeners()
		}
		time.Sleep(queueTTL + 2*beat)
		if st, err := other.Inspect(t.Context(), "x"); err != nil || st.Waiting != 1 {
			t.Errorf("got %d waiters (error %v), want 1", st.Waiting, err)
		}
		ts.cutOff.Store(false)
		time.Sleep(2 * beat)
		_ = held.Release(t.Context())
		q.want(4)
	})
}

// A process that cannot subscribe at all still gets the lock.
func TestAWaiterWithoutWakeUpsIsServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		c.holdFor(c.open(nil), time.Minute)
		r := request10s
		r.Wait = time.Minute + queueTTL
		c.acquire(c.open(refusesListeners), r)
	})
}

// A queue expires while its process stays registered for another lock. The first waiter detects that for all
// the others.
func TestAnExpiredQueueIsRestoredInFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		b := c.open(nil)
		c.acquire(c.open(nil), contract.Request{Name: "x", TTL: 10 * time.Second})
		for range 8 {
			go func() { _, _ = b.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second}) }()
		}
		time.Sleep(2500 * time.Millisecond)
		for _, n := range c.nodes {
			n.Delete(b.keys.Queue("x"))
		}
		time.Sleep(time.Second)
		if status, err := b.Inspect(t.Context(), "x"); status.Waiting != 8 {
			t.Errorf("got %d waiters (error %v), want 8", status.Waiting, err)
		}
	})
}

// When the reader arrives, the lock is either free or still held by other readers.
func TestAReaderPassesADeadWriter(t *testing.T) {
	for _, held := range []time.Duration{time.Second / 2, 10 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			b, dead := c.open(nil), c.open(nil)
			read := contract.Request{Name: "x", Mode: backend.Shared, TTL: held, NoRenew: true, NoWait: true}
			c.acquire(b, read)
			go func() { _, _ = dead.Acquire(t.Context(), contract.Request{Name: "x", TTL: time.Second}) }()
			synctest.Wait()
			if _, err := b.Acquire(t.Context(), read); !errors.Is(err, lockerr.ErrHeld) || !strings.Contains(err.Error(), " refused") {
				t.Errorf("behind a live writer: got %v, want an ErrHeld that lists the refusals", err)
			}
			kill(dead)
			time.Sleep(time.Second)
			c.acquire(b, read)
		})
	}
}

// refusesListeners returns a node that answers requests but refuses subscriptions, like a server that has
// reached its limit of clients.
func refusesListeners(_ int, n *memnode.Client) Node {
	return n.On(memnode.Listen, refuse(&protocol.CallError{Err: errors.New("max number of clients reached")}))
}

// The message includes the reason.
func TestAFailedSubscriptionIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1)
		var said bytes.Buffer
		b, err := New([]Node{refusesListeners(0, c.nodes[0].Client())}, &Config{Logger: slog.New(slog.NewTextHandler(&said, nil))})
		if err != nil {
			t.Fatal(err)
		}
		held := c.acquire(c.open(nil), request10s)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, _ = b.Acquire(ctx, request10s)
		_ = b.Close(t.Context())
		_ = held.Release(t.Context())
		if n := strings.Count(said.String(), "max number of clients reached"); n != 1 {
			t.Errorf("the reason was logged %d times, want once:\n%s", n, said.String())
		}
	})
}

// The subscription ends some time after the last waiter has left. A waiter that arrives at that very moment
// is still woken.
// Faults: B98.
func TestTheLastWaiterGivesUpAtScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 3)
		ts := newTaps()
		b, other := c.open(ts.wrap), c.open(nil)
		rnd := rand.New(rand.NewPCG(7, 8))
		for range scaled(100, 1000) {
			held := c.acquire(other, request10s)
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			if _, err := b.Acquire(ctx, request10s); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got %v, want DeadlineExceeded", err)
			}
			cancel()
			// Around the moment at which the subscription ends.
			time.Sleep(lingerTime - 2*time.Millisecond + time.Duration(rnd.IntN(4000))*time.Microsecond)
			q := &waiters{cluster: c}
			q.wait(0, b, 0)
			released := time.Now()
			_ = held.Release(t.Context())
			q.want(1)
			if took := q.at[0].Sub(released); took > 10*time.Millisecond {
				t.Fatalf("served after %v, want at most 10ms", took)
			}
		}
		time.Sleep(lingerTime + 100*time.Millisecond)
		if waits, busy := pendingWork(b); waits || busy || ts.listening.Load() > 0 {
			t.Errorf("waiters remain: %v, operations remain: %v, open subscriptions: %d; want none", waits, busy, ts.listening.Load())
		}
	})
}
