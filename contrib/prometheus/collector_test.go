package redlockprom_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"example.com/redlock"
	redlockprom "example.com/redlock/contrib/prometheus"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	os.Exit(m.Run())
}

// scrape returns the page that Prometheus would get.
func scrape(t *testing.T, c prometheus.Collector) string {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c)
	return scrapeRegistry(t, registry)
}

func scrapeRegistry(t *testing.T, registry *prometheus.Registry) string {
	t.Helper()
	response := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if response.Code != http.StatusOK {
		t.Fatalf("the scrape returned status %d, want 200: %s", response.Code, response.Body)
	}
	return response.Body.String()
}

func wantLines(t *testing.T, page string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains(page, "\n"+line+"\n") {
			t.Fatalf("no line %s in\n%s", line, page)
		}
	}
}

func acquire(t *testing.T, lk *redlock.Locker, name string, o *redlock.AcquireOptions) *redlock.Lease {
	t.Helper()
	l, err := lk.Acquire(t.Context(), name, o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func prefix(name string) string {
	before, _, _ := strings.Cut(name, "/")
	return before
}

func TestTheSeriesBeginAtZero(t *testing.T) {
	wantLines(t, scrape(t, redlockprom.New()),
		`redlock_waiters 0`, `redlock_leases_held 0`, `redlock_hold_duration_seconds_count 0`,
		`redlock_acquires_total{outcome="acquired"} 0`, `redlock_acquires_total{outcome="no_quorum"} 0`,
		`redlock_wait_duration_seconds_count{result="failed"} 0`, `redlock_leases_lost_total{reason="expired"} 0`)
	wantLines(t, scrape(t, redlockprom.NewGrouped(prefix, "a")), `redlock_leases_lost_total{group="a",reason="removed"} 0`)
	wantLines(t, scrape(t, redlockprom.NewGrouped(nil)), `redlock_waiters 0`)
}

func TestTheMetricsPassTheLinterAndAreInTheManual(t *testing.T) {
	c := redlockprom.New()
	c.Observe(redlock.Event{Kind: redlock.EventNodeVoting, Node: "a"})
	if problems, err := testutil.CollectAndLint(c); err != nil || len(problems) > 0 {
		t.Errorf("CollectAndLint returned %v, %v; want no problems", problems, err)
	}
	manual, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(scrape(t, c)) {
		if f := strings.Fields(line); f[1] == "TYPE" && !strings.Contains(string(manual), "| `"+f[2]+"` | "+f[3]+" |") {
			t.Errorf("README.md lacks the %s %s", f[3], f[2])
		}
	}
}

func TestWaitsAndLeasesAreCountedAndTimed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlockprom.New()
		lk, s := locktest.New(t, 3, &redlock.Options{Observer: c.Observe})
		s.Nodes[2].Down(true)
		first := acquire(t, lk, "secret", nil)
		time.Sleep(time.Second)
		go func() { _, _ = lk.Acquire(t.Context(), "secret", nil) }()
		time.Sleep(2 * time.Second)
		wantLines(t, scrape(t, c), `redlock_waiters 1`, `redlock_leases_held 1`,
			`redlock_node_voting{server="node1"} 1`, `redlock_node_voting{server="node3"} 0`)

		if err := first.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		page := scrape(t, c)
		wantLines(t, page, `redlock_waiters 0`, `redlock_leases_held 1`, `redlock_acquires_total{outcome="acquired"} 2`,
			`redlock_hold_duration_seconds_sum 3`, `redlock_hold_duration_seconds_count 1`,
			`redlock_wait_duration_seconds_bucket{result="acquired",le="1"} 1`,
			`redlock_wait_duration_seconds_bucket{result="acquired",le="2.5"} 2`)
		if strings.Contains(page, "secret") {
			t.Errorf("the name of a lock is in\n%s", page)
		}
	})
}

func TestEachFailureHasItsOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlockprom.New()
		rival, s := locktest.New(t, 3, nil)
		lk := s.Open(t, &redlock.Options{Observer: c.Observe})
		acquire(t, rival, "x", nil)
		wantOutcome := func(ctx context.Context, name string, wait time.Duration, outcome string) {
			t.Helper()
			_, _ = lk.Acquire(ctx, name, &redlock.AcquireOptions{Wait: wait})
			wantLines(t, scrape(t, c), `redlock_acquires_total{outcome="`+outcome+`"} 1`, `redlock_waiters 0`)
		}
		wantOutcome(t.Context(), "x", time.Second, "held")
		expiring, stop := context.WithTimeout(t.Context(), time.Second)
		defer stop()
		wantOutcome(expiring, "x", 0, "timeout")
		canceled, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		wantOutcome(canceled, "x", 0, "canceled")
		for _, n := range s.Nodes {
			n.Set("redlock:{foreign}", "no TTL", 0)
		}
		wantOutcome(t.Context(), "foreign", time.Second, "error")
		for _, n := range s.Nodes {
			n.Wipe()
		}
		wantOutcome(t.Context(), "y", time.Second, "quarantined")
		for _, n := range s.Nodes {
			n.Down(true)
		}
		wantOutcome(t.Context(), "y", time.Minute, "no_quorum")
		_ = lk.Close(t.Context())
		wantOutcome(t.Context(), "y", 0, "closed")
		wantLines(t, scrape(t, c), `redlock_wait_duration_seconds_count{result="failed"} 7`)
		time.Sleep(time.Minute) // the rival's lease runs out, so that its Close has nothing to release
	})
}

func TestACallerThatGivesUpInAPauseOrAnOutageIsNoTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlockprom.New()
		lk, s := locktest.New(t, 1, &redlock.Options{Observer: c.Observe})
		giveUpBothWays := func() {
			expiring, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			_, _ = lk.Acquire(expiring, "x", nil)
			canceled, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			_, _ = lk.Acquire(canceled, "x", nil)
		}
		s.Nodes[0].Wipe()
		giveUpBothWays()
		s.Nodes[0].Down(true)
		giveUpBothWays()
		wantLines(t, scrape(t, c), `redlock_acquires_total{outcome="quarantined"} 2`, `redlock_acquires_total{outcome="no_quorum"} 2`)
	})
}

func TestLossesAreCountedByReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlockprom.New()
		lk, s := locktest.New(t, 3, &redlock.Options{Observer: c.Observe})
		broken := acquire(t, lk, "broken", nil)
		if err := lk.Break(t.Context(), "broken", &redlock.BreakOptions{Now: true}); err != nil {
			t.Fatal(err)
		}
		_ = broken.Release(t.Context())
		_, _ = acquire(t, lk, "moved", nil).Handle()
		acquire(t, lk, "not renewed", &redlock.AcquireOptions{NoRenew: true})
		acquire(t, lk, "expired", nil)
		for _, n := range s.Nodes {
			n.Down(true)
		}
		time.Sleep(time.Minute)
		wantLines(t, scrape(t, c), `redlock_leases_held 0`, `redlock_hold_duration_seconds_count 4`,
			`redlock_leases_lost_total{reason="removed"} 1`, `redlock_leases_lost_total{reason="not_renewed"} 1`,
			`redlock_leases_lost_total{reason="expired"} 1`, `redlock_leases_lost_total{reason="closed"} 0`)
	})
}

func TestAnyBytesMayBeALabel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlockprom.NewGrouped(prefix, "known\xff")
		lk, _ := locktest.New(t, 1, &redlock.Options{Observer: c.Observe})
		for _, name := range []string{"a/1", "a/2", "\xff/1", "\xfe/1", "\"\n/1"} {
			acquire(t, lk, name, nil)
		}
		c.Observe(redlock.Event{Kind: redlock.EventNodeVoting, Node: "/run/\xff"})
		wantLines(t, scrape(t, c), `redlock_leases_held{group="a"} 2`, `redlock_leases_held{group="�"} 2`,
			`redlock_leases_held{group="\"\n"} 1`, `redlock_leases_held{group="known�"} 0`, `redlock_node_voting{server="/run/�"} 1`)
	})
}

func TestAnOverloadIsCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlockprom.NewGrouped(prefix)
		lk, _ := locktest.New(t, 1, &redlock.Options{Observer: c.Observe})
		acquire(t, lk, "cart/1", nil)
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, _ = lk.Acquire(ctx, "cart/1", nil)
			cancel()
		}
		synctest.Wait()
		wantLines(t, scrape(t, c), `redlock_locks_overloaded{group="cart"} 1`, `redlock_overloads_total{group="cart"} 1`)
		time.Sleep(5 * time.Second)
		wantLines(t, scrape(t, c), `redlock_locks_overloaded{group="cart"} 0`, `redlock_overloads_total{group="cart"} 1`)
	})
}

func TestTheGroupsAreBounded(t *testing.T) {
	c := redlockprom.NewGrouped(prefix, "known")
	observeAll := func(kind redlock.EventKind) {
		var wg sync.WaitGroup
		for i := range 1000 {
			wg.Go(func() { c.Observe(redlock.Event{Kind: kind, Name: fmt.Sprint(i)}) })
		}
		wg.Wait()
	}
	observeAll(redlock.EventAcquiring)
	wantLines(t, scrape(t, c), `redlock_waiters{group="other"} 901`, `redlock_waiters{group="known"} 0`)
	observeAll(redlock.EventAcquireFailed)
	page := scrape(t, c)
	wantLines(t, page, `redlock_waiters{group="other"} 0`)
	if got := strings.Count(page, "\nredlock_"); got != 101*94 {
		t.Errorf("%d series", got)
	}
}

func TestTwoLockersAreToldApart(t *testing.T) {
	jobs, orders := redlockprom.New(), redlockprom.New()
	jobs.Observe(redlock.Event{Kind: redlock.EventAcquiring})
	registry := prometheus.NewPedanticRegistry()
	prometheus.WrapRegistererWith(prometheus.Labels{"locker": "jobs"}, registry).MustRegister(jobs)
	prometheus.WrapRegistererWith(prometheus.Labels{"locker": "orders"}, registry).MustRegister(orders)
	wantLines(t, scrapeRegistry(t, registry), `redlock_waiters{locker="jobs"} 1`, `redlock_waiters{locker="orders"} 0`)
}

// observeCycle gives c the events of a lock that is taken and released, and of one that is held by another.
func observeCycle(c *redlockprom.Collector, held error) {
	c.Observe(redlock.Event{Kind: redlock.EventAcquiring, Name: "a/1"})
	c.Observe(redlock.Event{Kind: redlock.EventAcquired, Name: "a/1", Took: time.Millisecond})
	c.Observe(redlock.Event{Kind: redlock.EventReleased, Name: "a/1", Held: time.Second})
	c.Observe(redlock.Event{Kind: redlock.EventAcquiring, Name: "a/1"})
	c.Observe(redlock.Event{Kind: redlock.EventAcquireFailed, Name: "a/1", Err: held})
}

func TestObserveDoesNotAllocate(t *testing.T) {
	held := &redlock.QuorumError{Reasons: []error{redlock.ErrHeld}}
	for name, c := range map[string]*redlockprom.Collector{"plain": redlockprom.New(), "grouped": redlockprom.NewGrouped(prefix)} {
		if n := testing.AllocsPerRun(100, func() { observeCycle(c, held) }); n > 0 {
			t.Errorf("%s: %v allocations", name, n)
		}
	}
}

func TestASemaphoreCountsEachCallerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := redlockprom.NewGrouped(prefix)
		lk, _ := locktest.New(t, 3, &redlock.Options{Observer: c.Observe})
		sem, err := semaphore.New(lk, "a", 5)
		if err != nil {
			t.Fatal(err)
		}
		var wg sync.WaitGroup
		for range 8 {
			wg.Go(func() {
				_ = sem.Do(t.Context(), nil, func(context.Context, *semaphore.Slot) error {
					time.Sleep(5 * time.Second)
					return nil
				})
			})
		}
		time.Sleep(3 * time.Second)
		wantLines(t, scrape(t, c), `redlock_waiters{group="a"} 3`, `redlock_leases_held{group="a"} 5`)
		wg.Wait()
		wantLines(t, scrape(t, c), `redlock_waiters{group="a"} 0`, `redlock_leases_held{group="a"} 0`,
			`redlock_acquires_total{group="a",outcome="acquired"} 8`, `redlock_wait_duration_seconds_count{group="a",result="failed"} 0`)
	})
}
