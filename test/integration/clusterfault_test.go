package integration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
)

const (
	// struckSlot is the one that the faults hit.
	struckSlot = 1000
	// failoverTTL outlasts the time for which a failover takes a cluster down.
	failoverTTL = 6 * time.Second
	// turn is how long a contender holds the name, and how often the cluster is looked at.
	turn = 50 * time.Millisecond
)

// TestClusterOutlastsAKilledMaster: its replica has nothing of the held lease or the kept name. The
// clients were told of no other member than the one that dies.
// Faults: F95.
func TestClusterOutlastsAKilledMaster(t *testing.T) {
	testaid.Nightly(t, "it waits for a Cluster to fail over, and then for a quarantine")
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Replicas: 1})
	master := c.master(t, struckSlot)
	w := c.newWorkload(t, seededBy(master))
	w.must(c.Whole(clusterContext(t)))
	w.must(c.Lag(clusterContext(t), master))
	w.outlast(func() { w.must(master.Kill()) })
}

// TestClusterOutlastsAFrozenMaster, which is the first member in the URL. It thaws as a master.
// Faults: F96.
func TestClusterOutlastsAFrozenMaster(t *testing.T) {
	testaid.Nightly(t, "it waits for a Cluster to fail over, and then for a quarantine")
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Replicas: 1})
	master := c.master(t, struckSlot)
	w := c.newWorkload(t, c.urls())
	w.outlast(func() {
		w.must(master.Freeze())
		warmUp(t, w.client(c.urls()))
		c.master(t, struckSlot)
		w.progress()
		w.must(master.Thaw())
	})
}

// Faults: F97.
func TestClusterOutlastsAManualFailover(t *testing.T) {
	testaid.Nightly(t, "it waits for a Cluster to fail over, and then for a quarantine")
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Replicas: 1})
	w := c.newWorkload(t, c.urls())
	replicas, err := c.Replicas(clusterContext(t), c.master(t, struckSlot))
	w.must(err)
	w.outlast(func() { w.must(c.Failover(clusterContext(t), replicas[0], redisserver.Orderly)) })
}

// TestClusterOutlastsAMovedSlot: locks are taken and refused between any two keys.
// Faults: F98.
func TestClusterOutlastsAMovedSlot(t *testing.T) {
	testaid.Nightly(t, "it waits for a slot to move, and then for a quarantine")
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{NodeTimeout: calmTimeout})
	w := c.newWorkload(t, c.urls())
	w.migrates = true
	w.outlast(func() {
		w.must(c.MoveSlot(clusterContext(t), struckSlot, c.master(t, 8500), func(string) {
			warmUp(t, w.rival)
			w.nothingIsFree()
		}))
	})
}

// workload is what clients do with a cluster while a fault hits struckSlot.
type workload struct {
	t       *testing.T
	cluster realCluster
	// Writers and readers contend for one name. The holder has others, which the rival tries to take.
	contenders    []*contender
	holder, rival *redlock.Locker
	// leases are the holder's.
	leases []*redlock.Lease
	// up is when the other two slots both served. It belongs to watch.
	up []time.Time
	// migrates is set if the fault is a migration, and not a failover.
	migrates bool
}

type contender struct {
	tenures
	locker *redlock.Locker
	mode   redlock.Mode
}

func (c realCluster) newWorkload(t *testing.T, urls []string) *workload {
	w := &workload{t: t, cluster: c}
	w.holder, w.rival = w.client(urls), w.client(urls)
	declare(t, w.holder)
	for _, mode := range []redlock.Mode{redlock.Exclusive, redlock.Shared, redlock.Exclusive, redlock.Shared} {
		w.contenders = append(w.contenders, &contender{locker: w.client(urls), mode: mode})
	}
	return w
}

func (w *workload) client(urls []string) *redlock.Locker {
	return openBlankAsIs(w.t, urls, &redlock.Options{MaxTTL: failoverTTL, TTL: failoverTTL})
}

func (w *workload) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// outlast goes on until the struck slot has passed a quarantine on another master.
func (w *workload) outlast(inject func()) {
	t := w.t
	w.leases = []*redlock.Lease{mustAcquire(t, w.holder, "held", nil), mustAcquire(t, w.holder, "read", &redlock.AcquireOptions{Mode: redlock.Shared})}
	release(t, mustAcquire(t, w.holder, "kept", &redlock.AcquireOptions{MinHold: time.Hour}))
	w.nothingIsFree()
	served := make(chan error, 1)
	go func() {
		served <- w.rival.Do(t.Context(), "held", nil, func(context.Context, *redlock.Lease) error { return nil })
	}()
	before := w.cluster.master(t, struckSlot)
	stop := w.begin()
	defer stop()
	w.progress()

	inject()
	after := w.cluster.master(t, struckSlot)
	if after == before {
		t.Fatal("the slot has the same master")
	}
	if why := w.awaitStanding("quarantined"); strings.Contains(fmt.Sprint(why), "moved to") != w.migrates {
		t.Errorf("the wrong cause: %v", why)
	}
	w.nothingIsFree()
	w.awaitStanding("ok")
	w.progress()
	w.nothingIsFree()
	stop()

	prefix := "redlock:" + slotTags[struckSlot] + ":"
	if askMember(t, after, "EXISTS", prefix+"{kept}:kept") != int64(1) {
		t.Error("the slot votes again, and does not keep the name")
	}
	await.True(t, patience, "the slot has the lease, which is so ready for the next fault", func() bool {
		return strings.Contains(fmt.Sprint(askMember(t, after, "GET", prefix+"{held}")), fmt.Sprint(":", uint64(w.leases[0].Token())))
	})
	if len(served) > 0 {
		t.Fatalf("the waiter has not waited: %v", <-served)
	}
	for _, l := range w.leases {
		w.must(context.Cause(l.Context()))
		w.must(l.Extend(t.Context()))
		release(t, l)
	}
	await.True(t, patience, "the waiter is served", func() bool { return len(served) > 0 })
	w.must(<-served)
	w.checkGaps(w.checkTenures())
}

// begin starts the contenders, and the watch of the cluster.
func (w *workload) begin() (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	for i, c := range w.contenders {
		running.Go(func() { c.contend(ctx, w.t, fmt.Sprint("contender ", i+1)) })
	}
	others := map[int]*redisserver.Server{8500: w.cluster.master(w.t, 8500), 15500: w.cluster.master(w.t, 15500)}
	running.Go(func() { w.watch(ctx, others) })
	return func() {
		cancel()
		running.Wait()
	}
}

func (c *contender) contend(ctx context.Context, t *testing.T, by string) {
	for ctx.Err() == nil {
		l, err := c.locker.Acquire(context.WithoutCancel(ctx), "x", &redlock.AcquireOptions{Mode: c.mode, Wait: patience})
		if err != nil {
			t.Errorf("%s: Acquire returned %v, want a lease", by, err)
			return
		}
		c.work(l, by, turn)
		release(t, l)
	}
}

// watch asks the masters of slots for a key, past the library.
func (w *workload) watch(ctx context.Context, masters map[int]*redisserver.Server) {
	for ctx.Err() == nil {
		var refusals error
		for slot, master := range masters {
			_, err := master.Do(ctx, "EXISTS", slotTags[slot])
			refusals = errors.Join(refusals, err)
		}
		if refusals == nil {
			w.up = append(w.up, time.Now())
		}
		elapse(turn)
	}
}

// progress waits until every contender has had the name again.
func (w *workload) progress() {
	w.t.Helper()
	for _, c := range w.contenders {
		before := c.count()
		await.True(w.t, patience, "a contender has had its turn", func() bool { return c.count() > before })
	}
}

func (w *workload) nothingIsFree() {
	w.t.Helper()
	for _, name := range []string{"held", "read", "kept"} {
		_, err := w.rival.TryAcquire(w.t.Context(), name, nil)
		for _, l := range w.leases { // a lease that has expired on a slow machine must not look like two holders
			w.must(context.Cause(l.Context()))
		}
		if !errors.Is(err, redlock.ErrHeld) {
			w.t.Fatalf("the rival tries %q: got %v, want ErrHeld", name, err)
		}
	}
}

func (w *workload) awaitStanding(standing string) (why error) {
	w.t.Helper()
	await.True(w.t, 2*patience, "the slot is "+standing, func() bool {
		elapse(5 * turn) // each look checks all three
		node := w.rival.Nodes(w.t.Context())[0]
		why = node.Err
		return node.Standing == standing
	})
	return why
}

// checkTenures holds the writers against each other and against each reader. It returns all tenures.
func (w *workload) checkTenures() (all []tenure) {
	byMode := map[redlock.Mode][][]tenure{}
	for _, c := range w.contenders {
		byMode[c.mode] = append(byMode[c.mode], c.all)
		all = append(all, c.all...)
	}
	for _, reader := range byMode[redlock.Shared] {
		together := tenures{all: slices.Concat(append(byMode[redlock.Exclusive], reader)...)}
		together.check(w.t)
	}
	return all
}

// checkGaps allows a second between two grants, beside the time for which the cluster was down.
// Only a turn after each look that found it up counts, so a crowded machine adds little.
func (w *workload) checkGaps(all []tenure) {
	slices.SortFunc(all, func(a, b tenure) int { return a.from.Compare(b.from) })
	var longest, longestUp time.Duration
	for i := 1; i < len(all); i++ {
		from, to := all[i-1].from, all[i].from
		first, _ := slices.BinarySearchFunc(w.up, from, time.Time.Compare)
		end, _ := slices.BinarySearchFunc(w.up, to, time.Time.Compare)
		longest = max(longest, to.Sub(from))
		longestUp = max(longestUp, time.Duration(end-first)*turn)
	}
	w.t.Logf("%d grants; locks paused for %v at most, and for %v while the cluster was up", len(all), longest, longestUp)
	if longestUp > time.Second {
		w.t.Error("that is more than a second")
	}
}
