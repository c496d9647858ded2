package monitor

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
)

func TestMetricsAreFreshSoonAfterAStall(t *testing.T) {
	for name, stall := range map[string]func(*fixture, time.Duration){
		"all nodes freeze": func(f *fixture, d time.Duration) {
			for _, n := range f.Nodes {
				n.Freeze()
				defer n.Thaw()
			}
			time.Sleep(d)
		},
		"one node freezes": func(f *fixture, d time.Duration) {
			f.Nodes[0].Freeze()
			defer f.Nodes[0].Thaw()
			time.Sleep(d)
		},
		"one answer is late": func(f *fixture, d time.Duration) {
			f.meter.scan.Store(int64(d))
			f.meter.lookup.Store(int64(d))
			time.Sleep(soon)
			f.meter.scan.Store(0)
			f.meter.lookup.Store(0)
			time.Sleep(d)
		},
	} {
		for d := 1500 * time.Millisecond; d < 12*time.Second; d += 1500 * time.Millisecond {
			t.Run(fmt.Sprint(name, " for ", d), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFixture(t, 3, redlock.Options{TTL: 30 * time.Second})
					f.acquire("before", redlock.AcquireOptions{})
					f.start()
					time.Sleep(soon)
					stall(f, d)
					time.Sleep(time.Second)
					f.acquire("after", redlock.AcquireOptions{})
					f.wait("after", "bob")
					time.Sleep(2 * soon)
					f.want("/metrics", `locks{state="held"} 2`, "redlock_store_waiters 1\n")
				})
			})
		}
	}
}

func TestAFailedListIsNotServedAsCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.acquire("deploy", redlock.AcquireOptions{})
		f.start()
		time.Sleep(soon)
		f.meter.listFails.Store(true)
		time.Sleep(soon)
		f.want("/", "Locks can be taken.", "This list is stale", "deploy")
		f.want("/metrics", "redlock_store_available 1\n", "-redlock_store_locks", "-redlock_store_waiters", "-redlock_store_oldest")
	})
}

// A list that times out because the store is too large costs as much as one that succeeds.
func TestASlowListThatFailsIsRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.meter.scan.Store(int64(10 * time.Second))
		f.meter.listFails.Store(true)
		f.start()
		time.Sleep(100 * time.Second)
		if lists := f.meter.lists.Load(); lists != 2 {
			t.Errorf("%d lists, want 2", lists)
		}
	})
}
