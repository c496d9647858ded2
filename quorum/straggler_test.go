package quorum

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/memnode"
)

// A connection breaks, and the node reads a frame that was left on it after the undo. If that
// is soon, a second undo removes the key. Otherwise it ends a TTL after the frame was sent.
func TestF33F35AStragglerBehindItsRelease(t *testing.T) {
	const ttl = 10 * time.Second
	for late, gone := range map[time.Duration]time.Duration{300 * time.Millisecond: time.Second, 3 * time.Second: ttl, 2 * ttl: 2 * ttl} {
		synctest.Test(t, func(t *testing.T) {
			s := newStreet(t, 1)
			b := s.open(func(_ int, n *memnode.Client) Node {
				return hooked{n, func(c *protocol.Call, done landing) {
					if !carries(c, protocol.Acquire) {
						n.Send(c, done)
						return
					}
					time.AfterFunc(late, func() { _, _ = n.Call(t.Context(), c) })
					done(nil, errReset)
				}}
			})
			if _, err := b.Acquire(t.Context(), backend.Request{Name: "x", TTL: ttl, MaxAttempts: 1}); !errors.Is(err, backend.ErrNoQuorum) {
				t.Fatal(err)
			}
			time.Sleep(gone + time.Millisecond)
			if value, left, ok := s.ms[0].Get("redlock:{x}"); ok {
				t.Errorf("read %v late: %q stays for %v", late, value, left)
			}
		})
	}
}
