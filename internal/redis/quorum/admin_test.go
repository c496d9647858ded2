package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// A Break that reports success must not leave the holder renewing for ever.
func TestASuccessfulBreakStopsRenewal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ms []*memnode.Node
		var own, op []Node
		for i, name := range []string{"a", "b", "c", "d", "e"} {
			m := memnode.New(name)
			ms = append(ms, m)
			own = append(own, m.Client())
			var f Node = m.Client()
			if i < 2 {
				f = unreachable().wrap(i, m.Client())
			} else if i == 2 {
				f = slowed(m.Client(), 100*time.Millisecond, 0)
			}
			op = append(op, f)
		}
		b, _ := New(own, nil)
		o, _ := New(op, nil)
		b.Init(t.Context(), backend.InitOptions{Force: true})
		lost := make(chan error, 1)
		ms[3].Down(true)
		ms[4].Down(true)
		l, err := b.Acquire(t.Context(), contract.Request{Name: "x", TTL: 10 * time.Second, Lost: func(err error) { lost <- err }})
		if err != nil {
			t.Fatal(err)
		}
		ms[3].Down(false)
		ms[4].Down(false)
		time.Sleep(time.Second)
		broke := make(chan error, 1)
		go func() { broke <- o.Break(t.Context(), "x", false) }()
		time.Sleep(20 * time.Millisecond)             // d and e have replied that they do not have the lease
		if err := l.Extend(t.Context()); err != nil { // an automatic renewal could also happen at this moment
			t.Fatal(err)
		}
		err = <-broke
		time.Sleep(time.Minute)
		if lives := len(lost) == 0; lives != errors.Is(err, lockerr.ErrNoQuorum) {
			t.Errorf("Break returned %v, and the lease survived: %v; want ErrNoQuorum if and only if it survives", err, lives)
		}
		_ = b.Close(t.Context())
		_ = o.Close(t.Context())
	})
}

// A holder that learns of a break has the rest of its lease in which to stop, even if the lease is shared.
func TestABrokenLeaseLeavesTimeToStop(t *testing.T) {
	for _, r := range []contract.Request{request10s, shared("x")} {
		synctest.Test(t, func(t *testing.T) {
			c := newMemCluster(t, 3)
			lost := make(chan error, 1)
			r.Lost = func(err error) { lost <- err }
			l := c.acquire(c.open(nil), r)
			if err := c.open(nil).Break(t.Context(), "x", false); err != nil {
				t.Fatal(err)
			}
			err := <-lost
			if left := time.Until(l.Deadline()); left < 4*time.Second || !errors.Is(err, membership.ErrBroken) {
				t.Errorf("mode %v: lost with %v left and error %v, want at least 4s and ErrBroken", r.Mode, left, err)
			}
			_ = l.Release(t.Context())
		})
	}
}

func TestAFailedBreakSparesALaterHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ms := newThreeNodeBackend(t, nil)
		other := (&memCluster{t, ms}).open(nil)
		req := contract.Request{Name: "x", TTL: 10 * time.Second}
		old, err := other.Acquire(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		// The operator's process cannot reach the nodes for a second.
		for _, m := range ms {
			m.Down(true)
		}
		go b.Nodes(t.Context())
		err = b.Break(t.Context(), "x", true)
		t.Log("break:", err)
		if !errors.Is(err, lockerr.ErrNoQuorum) {
			t.Fatalf("Break returned %v, want ErrNoQuorum", err)
		}
		for _, m := range ms {
			m.Down(false)
		}
		if err := old.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		l, err := other.Acquire(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		stored := 0
		for _, m := range ms {
			if _, _, ok := m.Get("redlock:{x}"); ok {
				stored++
			}
		}
		t.Logf("stored on %d nodes", stored)
		if stored != 3 {
			t.Errorf("the new holder's lease is on %d nodes, want 3 (its deadline is in %v)", stored, time.Until(l.Deadline()))
		}
		_ = b.Close(t.Context())
		_ = other.Close(t.Context())
	})
}
