package driver_test

import (
	"context"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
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
		{fails(errDown), false, backend.ErrNoQuorum, connectWait},
		{fails(errReplica), false, backend.ErrUnfit, connectWait},
		{fails(errDown), true, backend.ErrNoQuorum, 0},
		{fails(errReplica), true, backend.ErrUnfit, 0},
		{fails(denied), false, backend.ErrNotPermitted, 0},
		{fails(backend.ErrUnfit), false, backend.ErrUnfit, 0},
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
		f.is(f.init(ctx), backend.ErrNoQuorum)
		f.took(patience, patience)
		time.AfterFunc(patience, func() { _ = f.b.Close(f.Context()) })
		f.is(f.init(f.Context()), backend.ErrNoQuorum)
		f.took(2*patience, 2*patience)
	})
}
