package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// watched is a node of one process that has meet called before it is asked anything. An
// error of meet loses the call.
type watched struct {
	*memnode.Client
	meet func(protocol.Op) error
}

func (w watched) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	for _, op := range c.Ops {
		if err := w.meet(op); err != nil {
			return nil, &protocol.CallError{Sent: true, Err: err}
		}
	}
	return w.Client.Call(ctx, c)
}

// once calls f before the first operation that is of a kind.
func once(k protocol.Kind, f func()) func(int, *memnode.Client) Node {
	var called sync.Once
	return func(_ int, c *memnode.Client) Node {
		return watched{c, func(op protocol.Op) error {
			if op.Kind == k {
				called.Do(f)
			}
			return nil
		}}
	}
}

// ledger is the events of leases: when they begin, and end.
type ledger struct {
	mu    sync.Mutex
	kinds []backend.EventKind
}

func (l *ledger) observe(e backend.Event) {
	switch e.Kind {
	case backend.EventAcquired, backend.EventLost, backend.EventReleased:
		l.mu.Lock()
		defer l.mu.Unlock()
		l.kinds = append(l.kinds, e.Kind)
	}
}

func (l *ledger) want(t *testing.T, kinds ...backend.EventKind) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.Equal(l.kinds, kinds) {
		t.Errorf("events %q, want %q", l.kinds, kinds)
	}
}

// wantsMore is a request that cannot do with what is handed over.
func wantsMore() backend.Request {
	r := ofTenSeconds
	r.MinValidity = 5 * time.Second
	return r
}

// TestALeaseThatEndsBeforeItIsTheCallers is none of his: he goes on waiting, and hears of
// no loss. To hear of it, and then to be given the next, would have that kept alive for
// somebody who does not work under it.
func TestALeaseThatEndsBeforeItIsTheCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		var events ledger
		b := s.with(&Config{Observer: events.observe}, once(protocol.Extend, func() {
			for _, m := range s.ms {
				m.Delete("redlock:{x}")
			}
		}))
		s.holdFor(s.open(nil), betweenBeats)
		r := wantsMore()
		var lost atomic.Int64
		r.Lost = func(error) { lost.Add(1) }
		l := s.take(b, r)
		time.Sleep(20 * time.Second)
		if left := time.Until(l.Deadline()); lost.Load() > 0 || left < 5*time.Second {
			t.Errorf("lost %d times, %v left", lost.Load(), left)
		}
		for _, m := range s.ms {
			m.Delete("redlock:{x}")
		}
		time.Sleep(10 * time.Second)
		if n := lost.Load(); n != 1 {
			t.Errorf("lost %d times", n)
		}
		_ = l.Release(t.Context())
		events.want(t, backend.EventAcquired, backend.EventLost)
	})
}

// TestALeaseThatIsGivenBackUnseen may remain as any other, and ctx bounds the wait for it.
func TestALeaseThatIsGivenBackUnseen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		var events ledger
		b := s.with(&Config{Observer: events.observe}, once(protocol.Extend, func() {
			for _, m := range s.ms {
				m.Freeze()
			}
		}))
		s.holdFor(s.open(nil), betweenBeats)
		ctx, cancel := context.WithTimeout(t.Context(), betweenBeats+100*time.Millisecond)
		defer cancel()
		began := time.Now()
		_, err := b.Acquire(ctx, wantsMore())
		var q *backend.QuorumError
		if !errors.As(err, &q) || !q.MayRemain || errors.Is(err, backend.ErrHeld) {
			t.Errorf("may remain, and nobody holds it: %v", err)
		}
		if took := time.Since(began); took > betweenBeats+100*time.Millisecond {
			t.Errorf("failed after %v", took)
		}
		for _, m := range s.ms {
			m.Thaw()
		}
		s.wantNothing(time.Second)
		time.Sleep(lingerFor)
		events.want(t)
	})
}

// restsAtMost is how long it takes a node to forget by itself that a vote was to rest.
var restsAtMost = lineTimes.Life + time.Second

// modes are those in which a name is waited for: of one that is shared no node says which
// readers have it.
var modes = map[string]backend.Mode{"alone": backend.Exclusive, "shared": backend.Shared}

// forLong asks for a lease that outlasts what these tests wait for.
func forLong(mode backend.Mode) backend.Request {
	return backend.Request{Name: "x", TTL: 30 * time.Second, Mode: mode}
}

// takeAll takes the name on all nodes, for long.
func (s *street) takeAll(b *Backend) backend.Lease {
	l := s.take(b, forLong(backend.Exclusive))
	time.Sleep(100 * time.Millisecond)
	return l
}

// TestAGiveBackThatIsLostAtTheEnd of a wait: whether that ends with another attempt, or
// without any, the node is not left with a lease that nobody knows of.
func TestAGiveBackThatIsLostAtTheEnd(t *testing.T) {
	for what, mode := range modes {
		for _, wins := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, wins %v", what, wins), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { loseGiveBack(t, mode, wins) })
			})
		}
	}
}

func loseGiveBack(t *testing.T, mode backend.Mode, wins bool) {
	s := newStreet(t, 3)
	lost := make(chan struct{})
	b := s.open(losesGiveBack(func() { close(lost) }))
	held := s.takeAll(s.open(nil))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	waited := make(chan backend.Lease)
	go func() {
		l, _ := b.Acquire(ctx, forLong(mode))
		waited <- l
	}()
	time.Sleep(betweenBeats)
	s.ms[0].Delete("redlock:{x}") // a heartbeat finds it free there, and takes it for the TTL
	<-lost
	if wins {
		s.ms[1].Delete("redlock:{x}")
		s.ms[2].Delete("redlock:{x}")
	} else {
		cancel()
	}
	l := <-waited
	if (l != nil) != wins {
		t.Fatal("lease", l)
	}
	if wins {
		_ = l.Release(t.Context())
	}
	_ = held.Release(t.Context())
	s.wantNothing(restsAtMost)
	synctest.Wait()
	if a, _ := l.(*attempt); a != nil {
		a.mu.Lock()
		defer a.unlock()
		if a.mayRemain() {
			t.Error("something may remain")
		}
	}
}

// losesGiveBack has the first operation get lost that gives a vote back while its waiter
// goes on, and tells.
func losesGiveBack(tell func()) func(int, *memnode.Client) Node {
	var once sync.Once
	return func(_ int, c *memnode.Client) Node {
		return watched{c, func(op protocol.Op) (err error) {
			if op.Kind == protocol.Release && op.NewID != "" {
				once.Do(func() {
					err = errors.New("connection reset")
					tell()
				})
			}
			return err
		}}
	}
}

// TestAGiveBackThatIsLostWhileTheWaitGoesOn is made up for: whoever is next, if only at that
// node, would wait for the lease of a reader that does not exist.
func TestAGiveBackThatIsLostWhileTheWaitGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStreet(t, 3)
		lost := make(chan struct{})
		b := s.open(losesGiveBack(func() { close(lost) }))
		held := s.takeAll(s.open(nil))
		got := make(chan backend.Lease, 1)
		go func() { got <- s.take(b, forLong(backend.Shared)) }()
		time.Sleep(betweenBeats)
		s.ms[0].Delete("redlock:{x}")
		<-lost
		has := true
		for began := time.Now(); has && time.Since(began) < 2*time.Second; time.Sleep(10 * time.Millisecond) {
			_, _, has = s.ms[0].Get("redlock:{x}")
		}
		if has {
			t.Error("the node has had it ever since")
		}
		_ = held.Release(t.Context())
		_ = (<-got).Release(t.Context())
		s.wantNothing(restsAtMost)
	})
}

// mute is a node of one process whose answers get lost for a while, with the connection.
type mute struct {
	*memnode.Client
	on *atomic.Bool
}

func (m mute) Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error) {
	reply, err := m.Client.Call(ctx, c)
	if m.on.Load() {
		return nil, &protocol.CallError{Sent: true, Err: errors.New("connection reset")}
	}
	return reply, err
}

// TestAGrantThatNobodyHeardOf, and for which its waiter has become another attempt since,
// does not stay either.
func TestAGrantThatNobodyHeardOf(t *testing.T) {
	for what, mode := range modes {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newStreet(t, 3)
				var silenced atomic.Bool
				b := s.open(func(i int, c *memnode.Client) Node {
					if i == 0 {
						return mute{c, &silenced}
					}
					return c
				})
				held := s.takeAll(s.open(nil))
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				waited := make(chan error)
				go func() {
					_, err := b.Acquire(ctx, forLong(mode))
					waited <- err
				}()
				time.Sleep(betweenBeats)
				silenced.Store(true)
				s.ms[0].DropPushes(true)
				s.ms[0].Delete("redlock:{x}") // which it is granted there, and does not hear
				s.ms[1].Delete("redlock:{x}") // which it gives back, as a vote alone
				time.Sleep(time.Second)
				cancel()
				if err := <-waited; !errors.Is(err, context.Canceled) {
					t.Error(err)
				}
				silenced.Store(false)
				_ = held.Release(t.Context())
				s.wantNothing(restsAtMost)
			})
		})
	}
}
