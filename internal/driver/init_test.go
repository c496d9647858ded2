package driver_test

import (
	"context"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

func (f *fixture) init(ctx context.Context) error { return f.b.Init(ctx, backend.InitOptions{})[0].Err }

func TestInitWaitsOnlyForWhatMayPass(t *testing.T) {
	denied := &backend.UnfitError{Reason: backend.UnfitPermission, Text: "wrong password"}
	for _, c := range []struct {
		fault    fault
		failFast bool
		want     error
		takes    time.Duration
	}{
		{fails(errDown), false, lockerr.ErrNoQuorum, connectWait},
		{fails(errReplica), false, lockerr.ErrUnfit, connectWait},
		{fails(errDown), true, lockerr.ErrNoQuorum, 0},
		{fails(errReplica), true, lockerr.ErrUnfit, 0},
		{fails(denied), false, lockerr.ErrNotPermitted, 0},
		{fails(lockerr.ErrUnfit), false, lockerr.ErrUnfit, 0},
	} {
		run(t, func(f *fixture) {
			f.useOptions(redlock.Options{FailFast: c.failFast})
			f.next(always, "Nodes", c.fault)
			f.is(f.init(f.Context()), c.want)
			f.took(c.takes, c.takes)
		})
	}
}

func TestInitOutlastsAnOutage(t *testing.T) {
	for _, failure := range []fault{fails(errDown), fails(errReplica), hangs} {
		run(t, func(f *fixture) {
			f.next(1, "Nodes", failure)
			f.is(f.init(f.Context()), nil)
		})
	}
}

func TestInitStopsWaitingWithItsContextOrClose(t *testing.T) {
	const patience = 1100 * time.Millisecond
	run(t, func(f *fixture) {
		f.next(always, "Nodes", fails(errDown))
		ctx, cancel := context.WithTimeout(f.Context(), patience)
		defer cancel()
		f.is(f.init(ctx), lockerr.ErrNoQuorum)
		f.took(patience, patience)
		time.AfterFunc(patience, func() { _ = f.b.Close(f.Context()) })
		f.is(f.init(f.Context()), lockerr.ErrNoQuorum)
		f.took(2*patience, 2*patience)
	})
}
