package locktest_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

func TestADisconnectedHolderBlocksItsLockUntilTheLeaseExpires(t *testing.T) {
	const ttl = 10 * time.Second
	synctest.Test(t, func(t *testing.T) {
		crashed, service := locktest.New(t, 3, &redlock.Options{TTL: ttl})
		other := service.Open(t, nil)
		began := time.Now()
		lease, err := crashed.Acquire(t.Context(), "job", nil)
		if err != nil {
			t.Fatal(err)
		}
		service.Disconnect(crashed)

		if _, err := other.Acquire(t.Context(), "job", nil); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited < ttl || waited > 2*ttl {
			t.Errorf("the next holder waited %v, want one to two TTLs", waited)
		}
		if cause := context.Cause(lease.Context()); !errors.Is(cause, redlock.ErrLost) {
			t.Errorf("the disconnected lease ended with %v, want ErrLost", cause)
		}
		if _, err := crashed.Acquire(t.Context(), "another", nil); !errors.Is(err, redlock.ErrNoQuorum) || !strings.Contains(err.Error(), "disconnected") {
			t.Errorf("the disconnected Locker acquired with %v, want an ErrNoQuorum that says why", err)
		}
	})
}

// The cleanup of the test must not fail either, although it cannot release the second lease.
func TestADisconnectedLockerReleasesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		crashed, service := locktest.New(t, 1, nil)
		released, err := crashed.Acquire(t.Context(), "released", nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := crashed.Acquire(t.Context(), "left", nil); err != nil {
			t.Fatal(err)
		}
		service.Disconnect(crashed)
		service.Disconnect(crashed) // changes nothing
		if err := released.Release(t.Context()); !redlock.MayBeHeld(err) {
			t.Errorf("Release returned %v, want an error with MayBeHeld", err)
		}
		if _, err := service.Open(t, nil).TryAcquire(t.Context(), "released", nil); !errors.Is(err, redlock.ErrHeld) {
			t.Errorf("another Locker got %v, want ErrHeld", err)
		}
	})
}

func TestDisconnectRefusesALockerOfAnotherService(t *testing.T) {
	_, service := locktest.New(t, 1, nil)
	stranger, _ := locktest.New(t, 1, nil)
	defer func() {
		if recover() == nil {
			t.Error("Disconnect returned, although it disconnected nothing")
		}
	}()
	service.Disconnect(stranger)
}
