package quorum_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/memnode"
)

// A wait in line ends when a node cannot be reached any more: the place stays there, and holds
// others up. A place that could be left keeps nobody out.
func TestMayBeHeldTellsOfAPlaceThatWasNotLeft(t *testing.T) {
	for how, c := range map[string]struct {
		cut  func(*memnode.Node)
		want bool
	}{
		"reached":   {func(*memnode.Node) {}, false},
		"down":      {func(n *memnode.Node) { n.Down(true) }, true},
		"hangs":     {(*memnode.Node).Freeze, true},
		"not heard": {func(n *memnode.Node) { n.DropReplies(true) }, true},
	} {
		t.Run(how, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, s := locktest.New(t, 3, nil)
				acquire(t, lk, "x", nil)
				waiter := s.Open(t, nil)
				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(2500*time.Millisecond, func() {
					c.cut(s.Nodes[2])
					cancel()
				})
				begun := time.Now()
				_, err := waiter.Acquire(ctx, "x", nil)
				if may := redlock.MayBeHeld(err); may != c.want || !errors.Is(err, redlock.ErrHeld) {
					t.Errorf("may be held: %v, want %v: %v", may, c.want, err)
				}
				if late := time.Since(begun) - 2500*time.Millisecond; late > 250*time.Millisecond {
					t.Errorf("returned %v after it was cancelled", late)
				}
				time.Sleep(2 * time.Second)
				s.Nodes[2].Down(false)
				s.Nodes[2].DropReplies(false)
				s.Nodes[2].Thaw()
			})
		})
	}
}
