package sim

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/testutil/soak"
)

// libraryVariants are the subtests of TestWholeLibrary. Each fails unless all its events occur.
var libraryVariants = []struct {
	name   string
	seeds  uint64
	run    bubbleRun
	events []string
}{
	{"checked", 200, underFaults(GenerateConfig), []string{
		"granted", "held", "no quorum", "lost", "release failed", "moved", "granted after the heal", "network: lost",
		"network: doubled", "network: overtaken", "answer: enter turn", "answer: enter held", "answer: enter waiting",
		"wake: sent", "wake: arrived", "granted shared", "answer: extend done", "answer: join done", "answer: raise done",
		"quarantined", "quarantine: over, floor by a clock", "quarantine: over, floor by counters",
		"fault: crash", "crash: while holding", "crash: while acquiring", "reconnected",
	}},
	{"eviction", 60, underFaults(EvictionConfig), []string{
		"evicted: the guard", "quarantine: begun after evict", "quarantine: begun after squeeze",
	}},
	{"best-effort", 60, underFaults(BestEffortConfig), []string{
		"granted: best-effort", "granted: checked", "crash: while holding", "reconnected",
	}},
	{"reclaims", 40, underFaults(directReclaimsConfig), []string{
		"answer: reclaim done", "fault: restart", "fault: restore",
	}},
	{"modes", 30, runModes, []string{"announced", "granted: best-effort", "granted: checked", "granted shared", "held"}},
	{"checked-beside-best-effort", 20, runCheckedBesideBestEffort, []string{
		"bystander: granted", "granted after the heal", "quarantine: begun after restart",
	}},
	{"init-after-loss", 6, runInitAfterLoss, []string{
		"loss: a newcomer came first", "init: leaves the quarantine running", "granted after the heal",
	}},
	{"reconfigure", 40, runReconfigure, []string{
		"reconfigure: interrupted", "mismatch", "reconfigure: time has passed unwatched", "granted after the heal",
	}},
	{"move", 30, runMove, []string{
		"move: fence lost in an empty restart", "move: fence lost to a snapshot", "answer: reclaim done",
		"move: max-ttl lowered", "move: granted on the new nodes",
	}},
	{"hasty-move", 15, runHastyMove, []string{"move: fence lost in an empty restart", "move: granted on the new nodes"}},
	{"idle", 60, runIdle, []string{
		"idle: hangup", "idle: restart", "idle: down", "idle: partition", "reconnected",
		"quarantine: begun after restart", "granted: best-effort", "granted: checked",
	}},
}

// TestWholeLibrary runs real Lockers on in-memory nodes under the simulator's faults. It covers the
// hellos, quarantines and reconnects of package quorum, which the simulator replaces with its own.
// A seed fixes the configuration, the faults and the library's random numbers, but not the order of
// goroutines, so it may take several runs to repeat a failure:
//
//	go test ./internal/redis/sim -run TestWholeLibrary/checked -sim.seed=17 -count=20
func TestWholeLibrary(t *testing.T) {
	for _, v := range libraryVariants {
		t.Run(v.name, func(t *testing.T) { runUntilSeen(t, v.seeds, v.run, slices.Clone(v.events)...) })
	}
}

func TestSoakWholeLibrary(t *testing.T) {
	soak.Only(t)
	for _, v := range libraryVariants {
		t.Run(v.name, func(t *testing.T) { runBubbles(t, 1_000_000, 5*v.seeds, v.run, nil) })
	}
}

// directReclaimsConfig is ReclaimsConfig without failovers, because a memnode cannot have two masters.
func directReclaimsConfig(seed uint64) Config {
	c := ReclaimsConfig(seed)
	c.Placement = protocol.AtAddress
	return c
}

// underFaults returns a run in which Lockers compete during a generated script. Afterwards all of them
// must make progress, and leave nothing on the nodes.
func underFaults(config func(seed uint64) Config) bubbleRun {
	return func(t *testing.T, seed uint64) *Counts {
		c := config(seed)
		r := newLibraryRun(t, c, GenerateScript(c))
		r.declareNodes()
		r.competeAndRecover()
		return r.finish()
	}
}

// competeAndRecover runs the script, and checks the progress afterwards.
func (r *libraryRun) competeAndRecover() {
	clocks, stopClocks := context.WithCancel(r.t.Context())
	r.background.Go(func() { r.runClocks(clocks) })
	r.runScript()
	r.operator.Wait()
	recovers := r.mustRecover()
	if recovers {
		r.expectProgress()
	} else {
		r.count("excused: progress unchecked")
	}
	stopClocks()
	r.background.Wait()
	if recovers {
		r.expectNothingLeft()
	}
}

// libraryRun is one seed of TestWholeLibrary.
type libraryRun struct {
	*testbed
	// background has the workers, and the faults that take time.
	background sync.WaitGroup
	// operator has the procedure that must be complete before the clients can make progress.
	operator sync.WaitGroup
	// crashing keeps the script and the operator from replacing a Locker at the same time.
	crashing sync.Mutex
	// bestEffortExcess is by how much the TTLs of best-effort clients may exceed MaxTTL.
	bestEffortExcess time.Duration

	// testbed.mu guards the fields below.
	rnd     *rand.Rand
	history []*Hold
	lockers []*wiredLocker // by client
	// cluster is the name of the nodes in the settings of new Lockers.
	cluster string
}

// wiredLocker is the Locker of one client process. A crash replaces it.
type wiredLocker struct {
	*redlock.Locker
	backend *quorum.Backend
	wires   []*wire // by node
	crashed atomic.Bool
}

func newLibraryRun(t *testing.T, c Config, script Script) *libraryRun {
	r := &libraryRun{testbed: newTestbed(t, c, script), rnd: stream(c.Seed, streamClient), cluster: "sim"}
	for i := range c.Clients {
		r.lockers = append(r.lockers, r.open(i))
	}
	return r
}

func (r *libraryRun) open(client int) *wiredLocker {
	r.mu.Lock()
	cluster := r.cluster
	r.mu.Unlock()
	return r.openIn(cluster, client)
}

func (r *libraryRun) openIn(cluster string, client int) *wiredLocker {
	lk := &wiredLocker{}
	var nodes []quorum.Node
	for i, n := range r.nodes {
		w := &wire{Client: n.Client(), testbed: r.testbed, client: client, node: i, crashed: &lk.crashed}
		lk.wires = append(lk.wires, w)
		nodes = append(nodes, w)
	}
	b, err := quorum.New(nodes, &quorum.Config{
		Cluster: cluster, Quorum: r.Quorum, MaxTTL: r.longestTTLOf(client), NodeTimeout: r.NodeTimeout, ConnectWait: time.Second,
		DriftRate: r.Drift.Rate, DriftFloor: r.Drift.Floor, BestEffort: r.bestEffort(client), Logger: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		r.t.Fatal(err)
	}
	lk.backend = b
	lk.Locker, err = hidden.NewLocker(b, &redlock.Options{TTL: r.MaxTTL})
	if err != nil {
		r.t.Fatal(err)
	}
	return lk
}

// longestTTLOf returns the longest TTL that a client asks for.
func (r *libraryRun) longestTTLOf(client int) time.Duration {
	if r.bestEffort(client) {
		return r.MaxTTL + r.bestEffortExcess
	}
	return r.MaxTTL
}

// locker returns the client's current Locker.
func (r *libraryRun) locker(client int) *wiredLocker {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lockers[client]
}

// declareNodes stores the configuration on the nodes, unless all clients use best effort.
func (r *libraryRun) declareNodes() {
	if r.bestEffort(0) {
		return
	}
	if _, err := r.locker(0).Init(r.t.Context(), &redlock.InitOptions{Force: true}); err != nil {
		r.violation("declaring the nodes: %v", err)
	}
}

// runScript starts the workers, injects the faults, and heals them at the end. Workers may still hold
// their last leases when it returns.
func (r *libraryRun) runScript() {
	ctx, cancel := context.WithTimeout(r.t.Context(), r.FaultPeriod)
	defer cancel()
	for i := range r.Clients {
		for range r.Workers {
			r.background.Go(func() {
				for ctx.Err() == nil {
					r.work(ctx, i)
				}
			})
		}
	}
	start := time.Now()
	for _, f := range r.script {
		sleepUntil(start.Add(f.At))
		r.inject(f)
	}
	<-ctx.Done()
	r.heal()
}

// inject applies the faults that involve a Locker, and passes the others to the testbed.
func (r *libraryRun) inject(f Fault) {
	r.count("fault: " + string(f.Verb))
	switch f.Verb {
	case Stall, Wall: // a test can neither stop a goroutine nor give it a wall clock of its own
	case Crash:
		r.crash(f.To.Index)
	case HangUp, Reset, Sever: // a memnode cannot lose a connection unnoticed
		r.hangUp(f.From, f.To)
	case Break, Free:
		lk := r.locker(r.intN(r.Clients))
		r.background.Go(func() {
			_ = lk.Break(context.Background(), lockNames[f.To.Index], &redlock.BreakOptions{Now: f.Verb == Free})
		})
	default:
		r.testbed.inject(f)
	}
}

// crash replaces a client's Locker. The old one is disconnected before it is closed, so that its leases
// and its places in queues stay on the nodes, as those of a dead process do.
func (r *libraryRun) crash(client int) {
	r.crashing.Lock()
	defer r.crashing.Unlock()
	old, replacement := r.locker(client), r.open(client)
	old.crashed.Store(true)
	r.background.Go(func() { _ = old.Close(context.Background()) })
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lockers[client] = replacement
}

// hangUp closes the connections between clients and nodes. A memnode can only end the subscriptions of
// all its clients at once.
func (r *libraryRun) hangUp(clients, nodes Target) {
	for node, n := range r.nodes {
		if !nodes.matches(node) {
			continue
		}
		n.CutListeners()
		for client := range r.Clients {
			if clients.matches(client) {
				r.locker(client).wires[node].connection().close()
			}
		}
	}
}

// finish closes the Lockers and checks the history.
func (r *libraryRun) finish() *Counts {
	r.background.Wait()
	for i := range r.Clients {
		if err := r.locker(i).Close(context.Background()); err != nil {
			r.violation("closing: %v", err)
		}
	}
	sleepUntil(slices.MaxFunc(r.suspendedUntil, time.Time.Compare)) // a suspension can outlast a run that expects no progress
	advanceTime(2 * maxLag)                                         // a report of credit may be in flight when its Locker is closed
	synctest.Wait()
	r.mu.Lock() // late messages have updated the counts
	defer r.mu.Unlock()
	r.checkHolds()
	if r.t.Failed() {
		r.t.Logf("%v\nscript: %v", r.Config, r.script)
	}
	return r.counts
}
