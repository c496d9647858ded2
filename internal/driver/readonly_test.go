package driver_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

var errReplica = &backend.UnfitError{Reason: backend.UnfitReplica, Text: "the server is a standby"}

const connectWait = 10 * time.Second

func TestAReplicaAtFirstContactIsRefusedInTheEnd(t *testing.T) {
	for failFast, want := range map[bool]time.Duration{false: connectWait, true: 0} {
		run(t, func(f *fixture) {
			f.useOptions(redlock.Options{FailFast: failFast})
			f.next(always, "Try", fails(errReplica))
			err := f.refused(f.Context(), lockerr.ErrUnfit)
			f.equal("an outage", errors.Is(err, lockerr.ErrNoQuorum), false)
			f.took(want, want+want/10)
		})
	}
}

func TestAReplicaAtFirstContactIsUnfitHoweverTheCallEnds(t *testing.T) {
	for _, call := range []func(*fixture) error{
		func(f *fixture) error { return f.refused(f.withDeadline(), context.DeadlineExceeded) },
		func(f *fixture) error {
			f.request.Wait = time.Second
			return f.refused(f.Context(), lockerr.ErrUnfit)
		},
		func(f *fixture) error {
			f.next(always, "Drop", func(ctx context.Context, _ func() error) error {
				if time.Since(f.begun) > 4*time.Second { // the last request is cut short
					return hangs(ctx, nil)
				}
				return errReplica
			})
			handle, err := contract.Handle{Name: name, ID: "id"}.Encode()
			f.is(err, nil)
			return f.b.ReleaseHandle(f.Context(), handle)
		},
	} {
		run(t, func(f *fixture) {
			f.next(always, "Try", fails(errReplica))
			err := call(f)
			f.is(err, lockerr.ErrUnfit)
			f.equal("an outage", errors.Is(err, lockerr.ErrNoQuorum), false)
		})
	}
}

func TestTheFirstCallOutlastsAFailover(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(10, "Try", fails(errReplica))
		f.is(f.acquire().Release(f.Context()), nil)
	})
}

func TestCallsOutlastAFailover(t *testing.T) {
	run(t, func(f *fixture) {
		for range 3 { // each failover has the whole ConnectWait
			held := f.acquire()
			f.next(3, "Drop", fails(errReplica))
			f.is(held.Release(f.Context()), nil)
			f.next(10, "Try", fails(errReplica))
			f.is(f.acquire().Release(f.Context()), nil)
			time.Sleep(time.Hour)
		}
	})
}

// No request has found the store writable between the two.
func TestAnEarlierFailoverDoesNotCountAgainstTheNext(t *testing.T) {
	run(t, func(f *fixture) {
		f.is(f.acquire().Release(f.Context()), nil)
		f.next(always, "Try", fails(errReplica))
		f.refused(f.withDeadline(), lockerr.ErrNoQuorum)
		time.Sleep(time.Hour)
		f.next(3, "Try", fails(errReplica))
		f.is(f.acquire().Release(f.Context()), nil)
	})
}

func TestAStoreThatStaysReadOnlyIsUnfit(t *testing.T) {
	run(t, func(f *fixture) {
		f.is(f.acquire().Release(f.Context()), nil)
		f.next(always, "Try", fails(errReplica))
		f.is(f.refused(f.Context(), lockerr.ErrUnfit), lockerr.ErrNoQuorum)
		f.took(connectWait, connectWait+time.Second)
		time.Sleep(time.Second)
		synctest.Wait()
		f.begun = time.Now()
		f.is(f.refused(f.Context(), lockerr.ErrUnfit), lockerr.ErrNoQuorum)
		f.took(0, 0)
	})
}
