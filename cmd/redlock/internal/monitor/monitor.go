// Package monitor is the page and the metrics of redlock monitor. Four polls read the store, each at
// its own pace, and write one shared state. Requests only read that state.
//
//	monitor.go  the Monitor, its state, and the pace of the polls
//	health.go   the polls of the nodes and of the doctor
//	locks.go    the poll of the locks
//	age.go      how long each has been held, and which is the oldest
//	waiters.go  the poll of their waiters
//	slots.go    makes one entry of the locks of a semaphore
//	verdict.go  whether locks can be taken, and how many more nodes may fail
//	readonly.go what can be said if the user may only read
//	page.go     what the page shows; the folder web has its template, style and script
//	row.go      one row of its table of locks
//	filter.go   which rows, and which of their waiters and holders, the viewer asks for
//	text.go     durations, numbers, and the commands in messages
//	metrics.go  the same for Prometheus
//	listen.go   the address, and which Host headers belong to it
//	server.go   HTTP
package monitor

import (
	"context"
	"sync"
	"time"

	"example.com/redlock/cmd/redlock/internal/advice"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/wait"
)

// Monitor watches one store.
type Monitor struct {
	inspector inspect.Inspector
	advisor   advice.Advisor
	words     nodetext.Words
	longLived LongLived

	mu    sync.Mutex // guards state
	state state
}

// state is what the polls have found. Each poll replaces its own field as a whole, and never changes
// the slices and maps in it afterwards. So a copy can be read without a lock.
type state struct {
	health  health
	doctor  doctorReport
	listing listing
	queues  queues
}

// New returns a Monitor of the inspector's store. It does no I/O.
func New(inspector inspect.Inspector, advisor advice.Advisor, longLived LongLived) *Monitor {
	return &Monitor{inspector: inspector, advisor: advisor, words: advisor.Words(), longLived: longLived}
}

func (m *Monitor) snapshot() state {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

func (m *Monitor) update(change func(*state)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.state)
}

// poll runs all polls until ctx ends. Each has its own goroutine, so a slow one delays no other.
func (m *Monitor) poll(ctx context.Context) {
	m.pollHealth(ctx, state{}) // the other polls need the nodes
	var polls sync.WaitGroup
	polls.Go(func() { m.repeat(ctx, m.healthDue, m.pollHealth) })
	polls.Go(func() { m.repeat(ctx, state.doctorDue, m.pollDoctor) })
	polls.Go(func() { m.repeat(ctx, state.listingDue, m.pollLocks) })
	polls.Go(func() { m.repeat(ctx, state.queuesDue, m.pollWaiters) })
	polls.Wait()
}

// tick is how often repeat looks whether a poll is due.
const tick = 250 * time.Millisecond

// repeat calls poll whenever it is due, until ctx ends.
func (m *Monitor) repeat(ctx context.Context, due func(state) bool, poll func(context.Context, state)) {
	for ctx.Err() == nil {
		if s := m.snapshot(); due(s) {
			poll(ctx, s)
		}
		wait.Sleep(ctx, tick)
	}
}

const (
	// minInterval is the shortest time between two runs of a poll.
	minInterval = 2 * time.Second
	// cooldownFactor is the ratio of a poll's cooldown to its cost, so that the poll keeps the store busy for at most a
	// tenth of the time.
	cooldownFactor = 9
)

// run is when a poll has last run. It is zero until the first run has ended.
type run struct {
	began time.Time
	ended time.Time
}

// runSince returns the run that began then, and ends now.
func runSince(began time.Time) run { return run{began, time.Now()} }

func (r run) done() bool { return !r.ended.IsZero() }

func (r run) took() time.Duration { return r.ended.Sub(r.began) }

// age is the time since the run has ended. It is centuries if there was none.
func (r run) age() time.Duration { return time.Since(r.ended) }

// pacedRun is a run of a poll whose cost grows with the number of locks.
type pacedRun struct {
	run
	// cost estimates for how long the run has kept the store busy.
	cost time.Duration
	// cooldown is the delay before the next run.
	cooldown time.Duration
}

// pacedRunSince returns the run that began then, and ends now. A store that has stalled needs no cooldown, but makes
// a run slow too. So the time that even the cheap poll of the nodes takes is not counted, and the cooldown is long
// only if the previous run was also costly.
func (m *Monitor) pacedRunSince(began time.Time, previous pacedRun) pacedRun {
	r := pacedRun{run: runSince(began)}
	r.cost = max(r.took()-m.snapshot().health.took(), 0)
	r.cooldown = max(minInterval, cooldownFactor*min(r.cost, previous.cost))
	return r
}

// cooledDown reports whether the cooldown after the run has passed.
func (r pacedRun) cooledDown() bool { return r.age() >= r.cooldown }
