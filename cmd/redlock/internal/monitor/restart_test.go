package monitor

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// pastQuarantine leaves the monitor a few seconds to notice a loss.
const pastQuarantine = 50 * time.Second

func TestTheMonitorStartsAndEndsAQuarantine(t *testing.T) {
	for name, lose := range map[string]func(locktest.Node){
		"restart":           func(n locktest.Node) { n.Restart(false) },
		"restart with data": func(n locktest.Node) { n.Restart(true) },
		"flush":             locktest.Node.Wipe,
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s of %d", name, nodes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					f := newFixture(t, nodes, redlock.Options{})
					f.start()
					time.Sleep(5 * time.Second)
					for range 2 { // by the second time, the monitor's Locker has accepted the nodes
						for _, n := range f.Nodes {
							lose(n)
						}
						time.Sleep(pastQuarantine)
						f.want("/metrics", "redlock_store_available 1\n")
						for _, n := range f.Open(t, nil).Nodes(t.Context()) {
							if n.Standing != "ok" {
								t.Fatalf("after the quarantine a node is %+v, want the standing ok", n)
							}
						}
					}
				})
			})
		}
	}
}

func TestTheMonitorLeavesAloneAServerThatItHasNotSeenConfigured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.Nodes[0].Restart(false)
		f.start()
		time.Sleep(2 * pastQuarantine)
		if keys := f.Nodes[0].Keys(); len(keys) > 0 {
			t.Errorf("the server has the keys %q, want none", keys)
		}
	})
}

// The operator has deleted the configuration, and has forgotten the monitor.
func TestTheMonitorDoesNotHarmBestEffort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.start()
		time.Sleep(5 * time.Second)
		f.Nodes[0].Wipe()
		service := f.Open(t, &redlock.Options{BestEffort: true, TTL: 10 * time.Minute})
		lease, err := service.Acquire(t.Context(), "import", nil)
		f.must(err)
		time.Sleep(2 * pastQuarantine)
		_, err = service.TryAcquire(t.Context(), "other", nil)
		f.must(errors.Join(err, lease.Extend(t.Context())))
		f.want("/metrics", "redlock_store_available 1\n")
	})
}

func TestANewMonitorBesideBestEffort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.Nodes[0].Wipe()
		_, err := f.Open(t, &redlock.Options{BestEffort: true, TTL: 10 * time.Minute}).Acquire(t.Context(), "import", nil)
		f.must(err)
		f.start()
		time.Sleep(pastQuarantine)
		f.want("/", "in use with best effort", ">--best-effort<", "-redlock init", "<bdi>import</bdi>")
		f.want("/metrics", "redlock_store_available 0\n")

		job := f.Open(t, &redlock.Options{})
		_, _ = job.Acquire(t.Context(), "job", &redlock.AcquireOptions{Wait: time.Second}) // begins the quarantine
		f.must(job.Close(t.Context()))
		time.Sleep(pastQuarantine)
		f.want("/metrics", "redlock_store_available 1\n")
	})
}

// The server was set up again with other settings, and the operator has forgotten the monitor.
func TestTheMonitorDoesNotBringAnOldConfigurationBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.start()
		time.Sleep(5 * time.Second)
		f.Nodes[0].Wipe()
		time.Sleep(5 * time.Second)
		_, err := f.Open(t, &redlock.Options{MaxTTL: time.Hour}).Init(t.Context(), &redlock.InitOptions{Force: true})
		f.must(err)
		time.Sleep(5 * time.Second)
		f.Nodes[0].Restart(false)
		time.Sleep(2 * pastQuarantine)
		if keys := f.Nodes[0].Keys(); len(keys) > 0 {
			t.Errorf("the server has the keys %q, want none", keys)
		}
	})
}
