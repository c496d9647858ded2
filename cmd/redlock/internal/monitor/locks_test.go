package monitor

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
)

func TestManyReadersAreFolded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		for name, readers := range map[string]int{"few": 4, "many": 18} {
			for i := range readers {
				f.acquire(name, redlock.AcquireOptions{Mode: redlock.Shared, Owner: fmt.Sprintf("%s-%02d", name, i)})
			}
		}
		f.start()
		time.Sleep(soon)
		f.want("/?q=few", "<li><bdi>few-03</bdi></li></ul></td>")
		f.want("/?q=18+readers", "1 of 2 locks", "many-02</bdi></li></ul><details>", ">15 more</summary>", "and 2 more")
	})
}

func TestEachKindOfLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		skipTo2026()
		f := newFixture(t, 3, redlock.Options{TTL: 30 * time.Second})
		f.acquire("deploy", redlock.AcquireOptions{Owner: "ann"})
		f.wait("deploy", "bob")
		time.Sleep(5 * time.Minute)
		f.acquire("read", redlock.AcquireOptions{Mode: redlock.Shared, Owner: "cy"})
		f.acquire("read", redlock.AcquireOptions{Mode: redlock.Shared, Owner: "<i>dee"})
		f.must(f.acquire("nightly", redlock.AcquireOptions{MinHold: time.Hour}).Release(t.Context()))
		f.acquire("stuck", redlock.AcquireOptions{})
		f.must(f.client.Break(t.Context(), "stuck", nil))
		f.acquire("half", redlock.AcquireOptions{})
		synctest.Wait()
		for _, n := range f.Nodes[:2] {
			n.Delete("redlock:{half}")
			n.Delete("redlock:{half}:trace")
		}
		f.Nodes[0].Set("redlock:{endless}", "junk", 0)
		for _, n := range f.Nodes { // the trace of a holder whose clock was far ahead
			n.Set("redlock:{skewed}:trace", strings.Repeat("a", 32)+" 1 30000 9000000000000 - 0 0 7 eve", time.Hour)
		}
		f.start()
		time.Sleep(soon)

		f.want("/?q=skewed", ">disputed<", "<bdi>eve</bdi>", "expired or deleted on the server, but a client's clock shows time left")
		f.want("/?q=deploy", "1 of 7 locks", "<bdi>ann</bdi>", "5m ago", ">bob, for 5m</li>")
		f.want("/?q=BOB", "1 of 7 locks", "deploy")
		f.want("/?q=shared", "1 of 7 locks", "2 readers", ">none<")
		f.want("/?q=dee", "1 of 7 locks", "<bdi>cy</bdi>", "dee</bdi>")
		f.want("/?q=nightly", "kept for another 59m", "-2026")
		f.want("/?q=broken", "1 of 7 locks", "stuck")
		f.want("/?q=half", ">partial<", "on 1 of 3 nodes", "-may be held")
		f.want("/?q=endless", "no TTL", "use another name", "-junk")
		f.want("/?q=nothing", "No lock matches")
		for _, k := range kinds {
			if k != kindUnfinished { // see TestThePageSaysWhetherAScheduledRunHasFinished
				f.want("/metrics", fmt.Sprintf("redlock_store_locks{state=%q} 1\n", k))
			}
		}
		f.want("/metrics", "redlock_store_waiters 1\n", "-deploy")
		f.wantSeconds("oldest_lock_age_seconds", 302, 304)

		var order []string
		for _, row := range f.monitor.page("").Locks.Rows {
			order = append(order, row.Name)
		}
		if got := strings.Join(order, " "); got != "endless skewed stuck deploy half nightly read" {
			t.Errorf("the order is %q, want \"endless skewed stuck deploy half nightly read\"", got)
		}

		f.Nodes[0].Down(true)
		time.Sleep(2 * soon)
		f.want("/?q=half", "may be held")
	})
}

func TestTheLastListStaysThroughAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.acquire("deploy", redlock.AcquireOptions{})
		f.start()
		time.Sleep(soon)
		f.Nodes[0].Freeze()
		time.Sleep(10 * time.Second)
		f.want("/", "No lock can be acquired.", "This list is stale", "deploy")
		f.want("/metrics", "-redlock_store_locks")
		f.Nodes[0].Thaw()
		time.Sleep(soon) // less than the cooldown after a list that has timed out
		f.want("/", "Locks can be acquired.", "-stale:")
	})
}

// TestListHasAWarningIfNodesMayLackLocks: such nodes answer, and their list is empty.
func TestListHasAWarningIfNodesMayLackLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{})
		f.Nodes[0].Wipe()
		f.start()
		time.Sleep(soon)
		f.want("/", "omit locks that are still held")
		f.want("/metrics", "redlock_store_available 0\n", "-redlock_store_locks", "-redlock_store_waiters")
		_, err := f.Open(t, &redlock.Options{MaxTTL: time.Hour}).Init(t.Context(), &redlock.InitOptions{Force: true})
		f.must(err)
		time.Sleep(soon)
		f.want("/", "A server has a different configuration")
		f.want("/metrics", "-redlock_store_locks")
	})
}

func TestRequestsCostTheStoreNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 3, redlock.Options{})
		f.acquire("deploy", redlock.AcquireOptions{})
		f.start()
		time.Sleep(soon)
		synctest.Wait()
		before := f.backend.calls()
		for _, target := range []string{"/", "/?q=deploy", "/metrics"} {
			f.get(target)
		}
		synctest.Wait()
		if calls := f.backend.calls() - before; calls != 0 {
			t.Errorf("the store got %d calls, want none", calls)
		}
	})
}

// TestASlowListIsRare, even while a node comes and goes. It does not delay the verdict.
func TestASlowListIsRare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const scan = 10 * time.Second
		f := newFixture(t, 3, redlock.Options{})
		f.backend.scan.Store(int64(scan))
		began := time.Now()
		f.start()
		for range 47 {
			f.Nodes[0].Down(true)
			time.Sleep(soon)
			f.want("/", "There is no node to spare.")
			f.Nodes[0].Down(false)
			time.Sleep(soon)
			f.want("/", "The store tolerates 1 node failure.")
		}
		f.want("/", "Reading it took 10s")
		most := int64(time.Since(began)/(10*scan)) + 2 // the first slow list may have been a stall
		if lists := f.backend.lists.Load(); lists > most || lists < 3 {
			t.Errorf("%d lists, want 3 to %d", lists, most)
		}
	})
}

func TestLocksTakeTurnsForTheirWaiters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 1, redlock.Options{MaxTTL: time.Hour, TTL: time.Hour})
		for i := range 1000 {
			f.acquire(fmt.Sprintf("order/%03d", i), redlock.AcquireOptions{})
		}
		f.wait("order/000", "ann")
		f.wait("order/999", "bob")
		f.start()
		time.Sleep(time.Second)
		f.want("/", "1,000 locks · 1 waiting, but the waiters of 900 locks have not been read", "800 more", "-order/999")
		f.want("/?q=999", "not read yet", "->none<")
		f.want("/metrics", "redlock_store_uninspected_locks 900\n")
		if n := f.backend.inspects.Load(); n != namesPerRun {
			t.Errorf("the monitor inspected %d names, want %d", n, namesPerRun)
		}
		time.Sleep(15 * time.Second)
		f.want("/?q=order/000", "-as of") // it has waiters, so it stays fresh
		f.want("/?q=order/001", ">none<", "as of 15s ago")
		time.Sleep(15 * time.Second)
		f.want("/", "1,000 locks · 2 waiting ·", ">bob")
	})
}

func TestThePageSaysWhetherAScheduledRunHasFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, 3, redlock.Options{})
		for name, result := range map[string]error{"good": nil, "bad": io.EOF} {
			_, _ = every.Do(t.Context(), f.client, name, time.Hour, nil, func(context.Context, *redlock.Lease) error { return result })
		}
		f.start()
		time.Sleep(soon)
		f.want("/?q=good", "1 of 2 locks", ">kept<", "no failure recorded")
		f.want("/?q=bad", "1 of 2 locks", ">unfinished<", "run did not finish")
		f.want("/metrics", `redlock_store_locks{state="unfinished"} 1`, `redlock_store_locks{state="kept"} 1`)
	})
}
