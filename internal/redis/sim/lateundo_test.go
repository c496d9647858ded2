package sim

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/locktest"
)

const undoDelay = 500 * time.Millisecond

// lateUndo returns a hook that fails every call with a connection reset while breaks is true. The node
// still executes the call: an acquire immediately, and a release after undoDelay.
func lateUndo(breaks *atomic.Bool) memnode.Hook {
	return func(r memnode.Request) {
		if !breaks.Load() {
			r.Pass()
			return
		}
		read := func() { r.Ask(func(any, error) {}) }
		if slices.ContainsFunc(r.Body.(*protocol.Call).Ops, func(op protocol.Op) bool { return op.Kind == protocol.Release }) {
			time.AfterFunc(undoDelay, read)
		} else {
			read()
		}
		r.Fail(errReset, true)
	}
}

// TestLateUndoKeepsNewerLease delays the release of a failed round until the same caller has won a later
// round, and checks that the new lease survives. TestWholeLibrary hits this case too rarely.
func TestLateUndoKeepsNewerLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, service := locktest.New(t, 3, nil)
		var breaks atomic.Bool
		var nodes []quorum.Node
		for _, n := range service.Nodes {
			nodes = append(nodes, n.(*memnode.Node).Client().On(memnode.Send, lateUndo(&breaks)))
		}
		b, err := quorum.New(nodes, &quorum.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		lk, err := hidden.NewLocker(b, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer lk.Close(t.Context())
		if err := lk.Do(t.Context(), "x", nil, func(context.Context, *redlock.Lease) error { return nil }); err != nil { // completes the hellos
			t.Fatal(err)
		}
		breaks.Store(true)
		time.AfterFunc(undoDelay/5, func() { breaks.Store(false) })
		l, err := lk.Acquire(t.Context(), "x", nil)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * undoDelay)
		if _, err := service.Open(t, nil).TryAcquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrHeld) {
			t.Errorf("two holders: while %s is held, another TryAcquire returned %v", l.Name(), err)
		}
		if err := l.Release(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
