package memnode

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

const client = "22222222222222222222222222222222"

var place = protocol.Place{Waiter: idB[:protocol.WaiterDigits], Client: client}.String()

// heard is what a Listen under way has said.
type heard struct {
	ready int
	wakes []protocol.Wake
	ended error
}

// listen has the client listen until ctx ends.
func listen(ctx context.Context, l interface {
	Listen(context.Context, protocol.Keyspace, string, func(), func(protocol.Wake)) error
}) *heard {
	h := &heard{}
	go func() {
		h.ended = l.Listen(ctx, keys, client, func() { h.ready++ }, func(p protocol.Wake) { h.wakes = append(h.wakes, p) })
	}()
	synctest.Wait()
	return h
}

// wakeWaiter has the waiter stand behind a holder, who releases. It reports whether the
// node woke somebody.
func wakeWaiter(t *testing.T, do func(context.Context, protocol.Op) (protocol.Answer, error)) bool {
	t.Helper()
	a, err := do(t.Context(), acquire(idA))
	wantCode(t, a, err, protocol.Granted)
	a, err = do(t.Context(), protocol.Op{Kind: protocol.Enter, Place: place, Ticket: 1})
	wantCode(t, a, err, protocol.Held)
	a, err = do(t.Context(), protocol.Op{Kind: protocol.Release, ID: idA})
	wantCode(t, a, err, protocol.Done)
	synctest.Wait()
	return a.Queued
}

func TestListenHearsOfItsWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		ctx, cancel := context.WithCancel(t.Context())
		h, other := listen(ctx, n), listen(ctx, n)
		if h.ready != 1 || !wakeWaiter(t, do) {
			t.Error("nobody was woken")
		}
		for _, h := range []*heard{h, other} {
			if len(h.wakes) != 1 || h.wakes[0].Place != place || h.wakes[0].Name != "x" {
				t.Errorf("heard %+v", h.wakes)
			}
		}
		cancel()
		synctest.Wait()
		wantError(t, h.ended, context.Canceled, true)
		if wakeWaiter(t, do) {
			t.Error("woke a client that does not listen")
		}
	})
}

func TestDroppedPushes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, do := started(t)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		h := listen(ctx, n)
		n.DropPushes(true)
		if woke := wakeWaiter(t, do); !woke || len(h.wakes) != 0 {
			t.Errorf("woke %v, heard %+v", woke, h.wakes)
		}
	})
}

func TestListenersAreCut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := started(t)
		c := n.Client()
		for _, cut := range []func(){
			n.CutListeners, func() { n.Restart(true) }, func() { n.Down(true); n.Down(false) },
		} {
			h := listen(t.Context(), c)
			cut()
			synctest.Wait()
			wantError(t, h.ended, ErrReset, true)
			if len(n.listeners) != 0 {
				t.Error("a listener is left")
			}
		}
		h, other := listen(t.Context(), c), listen(t.Context(), n)
		c.Close()
		synctest.Wait()
		wantError(t, h.ended, context.Canceled, true)
		n.Close()
		synctest.Wait()
		wantError(t, other.ended, ErrClosed, true)
	})
}

func TestListenToAFrozenNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := started(t)
		n.Freeze()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		h := listen(ctx, n)
		<-ctx.Done()
		synctest.Wait()
		n.Thaw()
		wantError(t, h.ended, context.DeadlineExceeded, true)
		if h.ready != 0 || len(n.listeners) != 0 {
			t.Errorf("ready %d, %d listen", h.ready, len(n.listeners))
		}
	})
}
