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
			f.backend.scan.Store(int64(d))
			f.backend.lookup.Store(int64(d))
			time.Sleep(soon)
			f.backend.scan.Store(0)
			f.backend.lookup.Store(0)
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
		f.backend.listFails.Store(true)
		time.Sleep(soon)
		f.want("/", "Locks can be acquired.", "This list is stale", "deploy")
		f.want("/metrics", "redlock_store_available 1\n", "-redlock_store_locks", "-redlock_store_waiters", "-redlock_store_oldest")
	})
}

// A list that times out because the store is too large costs as much as one that succeeds.
func TestASlowListThatFailsIsRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.backend.scan.Store(int64(10 * time.Second))
		f.backend.listFails.Store(true)
		f.start()
		time.Sleep(100 * time.Second)
		if lists := f.backend.lists.Load(); lists != 2 {
			t.Errorf("%d lists, want 2", lists)
		}
	})
}

func TestScopeSaysWhereTheLocksAre(t *testing.T) {
	for url, want := range map[string]string{
		"redis://h/2":                          "namespace redlock",
		"etcd://u:secret@h?prefix=%2Flocks%2F": "prefix /locks/",
		"etcd://h?prefix=":                     "no prefix",
		"zk://h1,h2":                           "namespace redlock",
		"zk://u:secret@h1,h2/shop?names=kazoo": "namespace redlock in /shop",
	} {
		var m Monitor
		m.advisor.Config.Nodes = []string{url}
		if got := m.scope(); got != want {
			t.Errorf("%s: %q, want %q", url, got, want)
		}
	}
}

// On a large store the next list may be minutes away when the login stops working.
func TestARefusedLoginIsNotTakenForReadOnlyAccess(t *testing.T) {
	listed := pacedRun{run: runSince(time.Now().Add(-time.Second)), cooldown: time.Hour}
	s := state{listing: listing{pacedRun: listed}}
	s.health.nodes = []redlock.NodeState{{Err: redlock.ErrNotPermitted}}
	s.health.changed = time.Now()
	if !s.listingDue() {
		t.Error("a list from before the refusal is trusted to show that the user may read")
	}
}
