package quorum

import (
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
)

// A change to a shorter MaxTTL, and then two nodes restart without data: how long their
// quarantine has to last for the sake of old leases only the third still knows.
func TestBlankNodesSitOutAChangeOfConfiguration(t *testing.T) {
	for _, restart := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			before := c.open("abc", Config{MaxTTL: 30 * time.Second})
			for _, s := range before.Init(t.Context(), backend.InitOptions{}) {
				if s.Err != nil {
					t.Fatal(s.Err)
				}
			}
			h := c.hold(before, "x", 30*time.Second)
			after := c.open("abc", Config{MaxTTL: 2 * time.Second})
			c.reconfigure(after, "")
			for _, name := range []string{"b", "c"} {
				if restart {
					c.at[name].Restart(false)
				} else {
					c.at[name].Wipe()
				}
			}
			c.take(after, "x")
			if len(h.lost) == 0 && time.Until(h.Deadline()) > 0 {
				t.Errorf("two holders for %v", time.Until(h.Deadline()))
			}
		})
	}
}

// A second change waits for the leases from before the first, also if it is interrupted
// behind its fences.
func TestTwoChangesInARow(t *testing.T) {
	for _, interrupted := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, short := newCluster(t), Config{MaxTTL: 2 * time.Second}
			before := c.open("abc", Config{MaxTTL: 30 * time.Second})
			before.Init(t.Context(), backend.InitOptions{})
			until := c.hold(before, "x", 30*time.Second).Deadline()
			c.reconfigure(c.open("abc", short), "")
			if interrupted {
				f := &failing{left: 6}
				if _, err := c.over(f.wrap(c.nodes("efg")), short).Reconfigure(t.Context(), f.wrap(c.nodes("abc"))); err == nil {
					t.Fatal("not interrupted")
				}
			}
			after := c.open("efg", short)
			c.reconfigure(after, "abc")
			c.take(after, "x")
			if left := time.Until(until); left > 0 {
				t.Errorf("interrupted %v: two holders for %v", interrupted, left)
			}
		})
	}
}
