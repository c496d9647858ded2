package monitor

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/semaphore"
)

func TestEachKindOfLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC))) // a token from before 2020 is no time
		r := newRig(t, 3, redlock.Options{TTL: 30 * time.Second})
		r.take("deploy", redlock.AcquireOptions{Owner: "ann"})
		r.wait("deploy", "bob")
		time.Sleep(5 * time.Minute)
		r.take("read", redlock.AcquireOptions{Mode: redlock.Shared})
		r.take("read", redlock.AcquireOptions{Mode: redlock.Shared})
		r.must(r.take("nightly", redlock.AcquireOptions{MinHold: time.Hour}).Release(t.Context()))
		r.take("stuck", redlock.AcquireOptions{})
		r.must(r.client.Break(t.Context(), "stuck", nil))
		r.take("half", redlock.AcquireOptions{})
		synctest.Wait()
		r.Nodes[0].Delete("redlock:{half}")
		r.Nodes[1].Delete("redlock:{half}")
		r.Nodes[0].Set("redlock:{endless}", "junk", 0)
		r.start()
		time.Sleep(soon)

		r.want("/?q=deploy", "1 of 6 locks", "<bdi>ann</bdi>", "5 min ago", "<li>bob, for 5 min</li>")
		r.want("/?q=BOB", "1 of 6 locks", "deploy")
		r.want("/?q=shared", "1 of 6 locks", "2 readers", "nobody")
		r.want("/?q=nightly", "kept until ")
		r.want("/?q=broken", "1 of 6 locks", "stuck")
		r.want("/?q=half", ">partial<", "on 1 of 3 nodes", "-may be held")
		r.want("/?q=endless", "no TTL", "DEL it", "-junk")
		r.want("/?q=nothing", "No lock matches")
		for _, k := range kinds {
			r.want("/metrics", fmt.Sprintf("redlock_store_locks{state=%q} 1\n", k))
		}
		r.want("/metrics", "redlock_store_waiters 1\n", "redlock_store_oldest_lock_age_seconds 30", "-deploy")

		var order []string
		for _, row := range r.monitor.page("").Locks.Rows {
			order = append(order, row.Name)
		}
		if got := strings.Join(order, " "); got != "endless stuck deploy half nightly read" {
			t.Errorf("the order is %s", got)
		}

		r.Nodes[0].Down(true)
		time.Sleep(2 * soon)
		r.want("/?q=half", "may be held")
	})
}

func TestTheLastListStaysThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1, redlock.Options{})
		r.take("deploy", redlock.AcquireOptions{})
		r.start()
		time.Sleep(soon)
		r.Nodes[0].Freeze()
		time.Sleep(10 * time.Second)
		r.want("/", "No lock can be taken.", "This list is stale", "deploy")
		r.want("/metrics", "-redlock_store_locks")
		r.Nodes[0].Thaw()
		time.Sleep(soon) // less than the rest after a list that has timed out
		r.want("/", "Locks can be taken.", "-stale:")
	})
}

// TestAListIsDoubtedIfNodesMayLackLocks: such nodes answer, and their list is empty.
func TestAListIsDoubtedIfNodesMayLackLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1, redlock.Options{})
		r.Nodes[0].Wipe()
		r.start()
		time.Sleep(soon)
		r.want("/", "lack locks that are still held")
		r.want("/metrics", "redlock_store_available 0\n", "-redlock_store_locks", "-redlock_store_waiters")
		_, err := r.Open(t, &redlock.Options{MaxTTL: time.Hour}).Init(t.Context(), nil)
		r.must(err)
		time.Sleep(soon)
		r.want("/", "A node has another configuration")
		r.want("/metrics", "-redlock_store_locks")
	})
}

func TestRequestsCostTheStoreNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 3, redlock.Options{})
		r.take("deploy", redlock.AcquireOptions{})
		r.start()
		time.Sleep(soon)
		synctest.Wait()
		before := r.meter.calls()
		for _, target := range []string{"/", "/?q=deploy", "/metrics"} {
			r.get(target)
		}
		synctest.Wait()
		if calls := r.meter.calls() - before; calls != 0 {
			t.Errorf("%d calls", calls)
		}
	})
}

// TestASlowListIsRare, even while a node comes and goes. It does not delay the verdict.
func TestASlowListIsRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const scan = 10 * time.Second
		r := newRig(t, 3, redlock.Options{})
		r.meter.scan.Store(int64(scan))
		began := time.Now()
		r.start()
		for range 45 {
			r.Nodes[0].Down(true)
			time.Sleep(soon)
			r.want("/", "No node may fail.")
			r.Nodes[0].Down(false)
			time.Sleep(soon)
			r.want("/", "1 more node may fail.")
		}
		r.want("/", "Reading it took 10 s")
		most := int64(time.Since(began)/(10*scan)) + 1
		if lists, exams := r.meter.lists.Load(), r.meter.exams.Load(); lists > most || exams > most || min(lists, exams) < 2 {
			t.Errorf("%d lists and %d exams, want 2 to %d", lists, exams, most)
		}
	})
}

func TestLocksTakeTurnsForTheirWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1, redlock.Options{MaxTTL: time.Hour, TTL: time.Hour})
		for i := range 1000 {
			r.take(fmt.Sprintf("order/%03d", i), redlock.AcquireOptions{})
		}
		r.wait("order/000", "ann")
		r.wait("order/999", "bob")
		r.start()
		time.Sleep(time.Second)
		r.want("/", "1,000 locks · 1 waiting, but the waiters of 900 locks have not been looked at", "800 more", "-order/999")
		r.want("/?q=999", "not looked at yet", "-nobody")
		r.want("/metrics", "redlock_store_uninspected_locks 900\n")
		if n := r.meter.inspects.Load(); n != namesPerRun {
			t.Errorf("%d names were asked about", n)
		}
		time.Sleep(15 * time.Second)
		r.want("/?q=order/000", "-as of") // it has waiters, so it stays fresh
		r.want("/?q=order/001", "nobody", "as of 1")
		time.Sleep(15 * time.Second)
		r.want("/", "1,000 locks · 2 waiting ·", "<li>bob")
	})
}

func TestACallerThatWaitsForSlotsCountsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, 1, redlock.Options{})
		slots, err := semaphore.New(r.client, "import", 4)
		r.must(err)
		for range 4 + 2 {
			r.background(func(ctx context.Context) { _, _ = slots.Acquire(ctx, nil) })
		}
		r.take("pr#1", redlock.AcquireOptions{}) // no slot
		r.wait("pr#1", "ann")
		time.Sleep(soon)
		r.start()
		time.Sleep(soon)
		r.want("/metrics", "redlock_store_waiters 3\n")
	})
}
