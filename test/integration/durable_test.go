package integration

import (
	"errors"
	"fmt"
	"testing"

	"example.com/redlock"
)

// TestADurableServerNeedsNoQuarantine: AOF always, declared durable: a kill and a restart cost no
// quarantine, and the lease is still there. If it does not always sync, it is not declared.
// Faults: F03.
func TestADurableServerNeedsNoQuarantine(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, "--appendonly", "yes", "--appendfsync", "always")
	lk := rs.open(nil)
	durable := &redlock.InitOptions{Durable: true}
	for _, setting := range [][3]string{{"appendfsync", "everysec", "always"}, {"no-appendfsync-on-rewrite", "yes", "no"}} {
		rs.Text(0, "CONFIG", "SET", setting[0], setting[1])
		if _, err := initNodes(t, lk, durable); !errors.Is(err, redlock.ErrUnfit) {
			t.Errorf("with %s %s it is durable: got %v, want ErrUnfit", setting[0], setting[1], err)
		}
		rs.Text(0, "CONFIG", "SET", setting[0], setting[2])
	}
	if states, err := initNodes(t, lk, durable); err != nil || !states[0].Durable {
		t.Fatalf("Init returned %+v, %v; want a durable node", states, err)
	}
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	rs.Restart(0)
	release(t, mustAcquire(t, lk, "y", nil)) // a quarantine would outlast patience
	_, err := lk.TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
	release(t, l)
}

func TestInitRemovesTheMarkOfAServerThatCannotBeDurable(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, "--appendonly", "yes", "--appendfsync", "always", "--maxmemory", "1gb")
	lk := rs.open(nil)
	if _, err := initNodes(t, lk, &redlock.InitOptions{Durable: true}); err != nil {
		t.Fatal(err)
	}
	rs.Text(0, "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
	_, err := initNodes(t, lk, nil)
	wantErrors(t, err, []error{redlock.ErrUnfit})
	if states, err := initNodes(t, lk, &redlock.InitOptions{Forgetful: true}); err != nil || states[0].Durable {
		t.Fatalf("Init with Forgetful returned %+v, %v; want a node that is not durable", states, err)
	}
	release(t, mustAcquire(t, rs.open(nil), "x", nil))
}

// TestADurableServerWithoutItsLogGrantsNothing: the log of a durable server is switched off, and the
// server is killed. It comes back with its mark and without the leases since then, and votes
// at once. So it must not have granted any, until a log that is switched on again has all.
// Faults: F03.
func TestADurableServerWithoutItsLogGrantsNothing(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, "--appendonly", "yes", "--appendfsync", "always")
	lk := rs.open(nil)
	if _, err := initNodes(t, lk, &redlock.InitOptions{Durable: true}); err != nil {
		t.Fatal(err)
	}
	refused := func() {
		t.Helper()
		l, err := lk.TryAcquire(t.Context(), "x", &redlock.AcquireOptions{TTL: longTTL})
		wantErrors(t, err, []error{redlock.ErrUnfit})
		if err != nil {
			return
		}
		rs.Kill(0)
		rs.Restart(0)
		if _, err := rs.open(nil).TryAcquire(t.Context(), "x", nil); err == nil && l.Context().Err() == nil {
			t.Fatal("two holders")
		}
	}
	rs.Text(0, "CONFIG", "SET", "appendonly", "no")
	refused()
	if _, err := initNodes(t, lk, &redlock.InitOptions{Forgetful: true}); !errors.Is(err, redlock.ErrUnfit) {
		t.Errorf("the mark is gone, but not from the log: %v", err)
	}

	for i := range 10 {
		rs.Text(0, "SET", fmt.Sprint("key", i), "x")
	}
	rs.Text(0, "CONFIG", "SET", "rdb-key-save-delay", "3000000") // µs for each key: a rewrite that takes long
	rs.Text(0, "CONFIG", "SET", "appendonly", "yes")
	refused()
	rs.Kill(0)
	rs.Restart(0)
	awaitRecovery(t, lk)

	rs.Text(0, "CONFIG", "SET", "appendonly", "no")
	refused()
	rs.Text(0, "CONFIG", "SET", "appendonly", "yes")
	awaitRecovery(t, lk)
	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	rs.Kill(0)
	rs.Restart(0)
	_, err := lk.TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrHeld})
	release(t, l)
}
