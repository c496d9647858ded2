package sim

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// simulation is the state of one run. Faults are injected in the first phase. The second phase begins with
// heal, and in it every client must acquire every lock.
type simulation struct {
	cfg    Config
	script Script
	*eventQueue
	net              *network
	counts           *Counts
	byWaiter         map[string]*caller
	servers          []*server
	clients          []*computer
	registers        []*register
	history          []*Hold
	failures         []string
	trace            io.Writer
	stallProbability float64 // the probability that a process is suspended after a send
	// healed is set in the second phase, which must finish by progressDeadline. unfinished counts the
	// clients that have not yet acquired every lock.
	healed           bool
	progressDeadline monotime.Instant
	unfinished       int
	// settledAt is the time in the second phase by which everything that the faults and the last
	// quarantine left behind has expired. allNodesHealed is false if heal skipped some nodes.
	settledAt      monotime.Instant
	allNodesHealed bool
	// stuck is set if CounterOnly kept a node in quarantine during the second phase.
	stuck bool
	// misledByStamp is set if so many clocks were wrong that a stamp has shortened a quarantine.
	misledByStamp bool
	// lastDispute is when a node last showed a lease that was put back.
	lastDispute monotime.Instant
	// abandonedUntil holds, for each lock, the time until which nodes may have a key that no client will release.
	abandonedUntil []monotime.Instant
}

// Result is the outcome of a run.
type Result struct {
	Config Config
	Script Script
	// Failures lists the violations, starting with those from the most reliable check.
	Failures []string
	Counts   *Counts
	History  []*Hold
	// ExpectLinearizable means that the faults stayed within what leases and tokens tolerate, so History
	// must be valid for a lock.
	ExpectLinearizable bool
	// Events is the number of events scheduled, and Progress is the duration of the second phase.
	Events   uint64
	Progress time.Duration
}

// maxEvents is more than any correct run needs. Reaching it is reported as a livelock.
const maxEvents = 1_000_000

// Run simulates a configuration under a fault script. It logs the events to trace, which may be nil.
func Run(c Config, s Script, trace io.Writer) *Result {
	sim := newSimulation(c, s, trace)
	healAt := sim.now.Add(c.FaultPeriod)
	sim.runUntil(healAt, func() bool { return false })
	sim.heal()
	sim.runUntil(sim.progressDeadline, func() bool { return sim.unfinished == 0 })
	progress := sim.now.Sub(healAt)
	if sim.unfinished > 0 {
		progress = 0 // the second phase never finished
	}
	if sim.unfinished == 0 {
		sim.checkNothingLeft()
	}
	failures, expectLinearizable := sim.check() // also updates sim.counts
	return &Result{
		Config: c, Script: sim.script, Failures: failures, Counts: sim.counts, History: sim.history, ExpectLinearizable: expectLinearizable,
		Events: sim.eventQueue.count, Progress: progress,
	}
}

func newSimulation(c Config, s Script, trace io.Writer) *simulation {
	sim := &simulation{
		cfg: c, script: s, trace: trace, eventQueue: &eventQueue{now: 1}, counts: newCounts(),
		net: newNetwork(c), byWaiter: map[string]*caller{}, abandonedUntil: make([]monotime.Instant, c.Names),
	}
	for i := range c.Nodes {
		sim.servers = append(sim.servers, newServer(sim, i))
	}
	for range c.Names {
		sim.registers = append(sim.registers, &register{})
	}
	for i := range c.Clients {
		sim.clients = append(sim.clients, &computer{
			simulation: sim, index: i, wallOffset: c.clientOffset(i), rnd: stream(c.Seed, streamClient+uint64(i)), oldMasters: make([]*server, c.Nodes),
			displacedUntil: make([]monotime.Instant, c.Nodes),
		})
	}
	for _, f := range s {
		if slices.Contains([]Verb{Restore, Promote, Rewind, Failover, Failback}, f.Verb) {
			sim.eventQueue.after(f.At-f.For, func() { sim.backUp(f) })
		}
		sim.eventQueue.after(f.At, func() { sim.inject(f) })
	}
	for _, k := range sim.clients {
		k.boot().startWorkers()
	}
	if c.Minority {
		sim.rotate()
	}
	return sim
}

// runUntil runs events up to time t, or until done returns true.
func (sim *simulation) runUntil(t monotime.Instant, done func() bool) {
	for !done() && sim.eventQueue.count < maxEvents && sim.step(t) {
	}
	if sim.eventQueue.count >= maxEvents {
		sim.violation("livelock: %d events", sim.eventQueue.count)
	}
	if !done() {
		sim.now = max(sim.now, t)
	}
}

// backUp takes the snapshots that f will later restore on its target nodes.
func (sim *simulation) backUp(f Fault) {
	each(f.To, sim.servers, func(s *server) { s.backups[f] = s.model.Clone() })
}

// inject applies a fault to its target.
func (sim *simulation) inject(f Fault) {
	sim.counts.add("fault: " + string(f.Verb))
	sim.tracef("%v", f)
	switch {
	case sim.net.inject(f):
	case f.Verb == Stall:
		sim.stallProbability = f.Fraction
	case f.To.Kind == 'x':
		each(f.To, lockNames[:sim.cfg.Names], func(name string) { sim.breakLease(name, f.Verb == Free) })
	case f.To.Kind == 'c':
		each(f.To, sim.clients, func(c *computer) { c.inject(f) })
	case f.Verb == Failover:
		each(f.To, sim.servers, func(s *server) { s.failOver(f.From).inject(f) })
	case f.Verb == Move:
		each(f.To, sim.servers, func(s *server) { s.moveAddress(!f.Forget).inject(f) })
	default:
		each(f.To, sim.servers, func(s *server) { s.inject(f) })
	}
}

// each calls f for every element of all whose index matches target.
func each[T any](target Target, all []T, f func(T)) {
	for i, one := range all {
		if target.matches(i) {
			f(one)
		}
	}
}

// operatorCall returns the call of an operator whose clock is right.
func (sim *simulation) operatorCall(op protocol.Op) *protocol.Call {
	clocks := monotime.Clocks{Wall: epoch/1000 + sim.now.Sub(0).Milliseconds()}
	return &protocol.Call{Keys: keyspace, MaxTTL: sim.cfg.MaxTTL.Milliseconds(), Clocks: clocks, Ops: []protocol.Op{op}}
}

// breakLease simulates an operator who breaks a lease on all reachable nodes.
func (sim *simulation) breakLease(name string, now bool) {
	for _, s := range sim.servers {
		call := sim.operatorCall(protocol.Op{Kind: protocol.Inspect, Name: name})
		for _, a := range s.call(call) {
			call.Ops[0] = protocol.Op{Kind: protocol.Break, Name: name, ID: a.Holder, Now: now}
			s.call(call)
		}
	}
}

// heal starts the second phase. It ends the faults of the clients, of at least a quorum of nodes, and of
// the links between them. The remaining nodes keep their faults. Then every client starts to acquire every
// lock.
func (sim *simulation) heal() {
	rnd := stream(sim.cfg.Seed, streamHeal)
	sim.stallProbability = 0
	healthy := sim.cfg.Quorum + rnd.IntN(sim.cfg.Nodes-sim.cfg.Quorum+1)
	for _, i := range rnd.Perm(sim.cfg.Nodes)[:healthy] {
		sim.net.heal(i)
		sim.servers[i].down = false
		sim.servers[i].frozen.open(rnd)
	}
	sim.healed = true
	sim.progressDeadline = sim.now.Add(sim.cfg.ProgressTimeout(sim.script))
	sim.allNodesHealed = healthy == sim.cfg.Nodes
	sim.postponeSettling()
	sim.unfinished = len(sim.clients)
	for _, c := range sim.clients {
		c.running.resume()
		k := &worker{process: c.running, secondPhase: true}
		for name := range sim.cfg.Names {
			k.goals = append(k.goals, goal{name: name})
		}
		for name := range sim.cfg.Names {
			k.goals = append(k.goals, goal{name: name, afterSettling: true})
		}
		k.scheduleAcquire()
	}
}

// checkNothingLeft checks that, once no client wants a lock, all lock keys expire and all machines become
// idle. It skips nodes whose clock was set back, because their keys last longer.
func (sim *simulation) checkNothingLeft() {
	sim.runUntil(sim.now.Add(3*sim.cfg.leftoverTTL()+sim.cfg.MaxHold), func() bool { return false })
	for _, s := range sim.servers {
		for _, key := range s.model.Keys(s.clock()) {
			if strings.HasPrefix(key, keyspace.Namespace+":{") && !sim.script.setsClockBack(s.index) && !s.isBoundedTrace(key) {
				sim.violation("left behind: n%d keeps %s", s.index, key)
			}
		}
	}
	for _, c := range sim.clients {
		if m := c.running.machine; len(c.running.callers) > 0 || m.Busy() || m.HasWaiters() || m.Due() != 0 {
			sim.violation("left behind: c%d has %d callers; busy %v, waits %v, due %d", c.index, len(c.running.callers), m.Busy(), m.HasWaiters(), m.Due())
		}
	}
}

// anyClockSetBack reports whether any node's clock jumps back, in which case a dead holder's key may still
// block a lock.
func (sim *simulation) anyClockSetBack() bool {
	return slices.ContainsFunc(sim.servers, func(s *server) bool { return sim.script.setsClockBack(s.index) })
}

// check runs the final checks. It returns all violations of the run, and whether the history must be linearizable.
func (sim *simulation) check() (found []string, expectLinearizable bool) {
	report := checkHistory(sim.cfg, sim.script, sim.history, sim.misledByStamp)
	found = report.failures
	for _, h := range sim.history {
		if h.ByClock {
			sim.counts.addEither(ClocksAgree(sim.cfg, sim.script), "tokens: by clocks that agree", "tokens: by clocks that disagree")
			break
		}
	}
	if readersShareToken(sim.history) {
		sim.counts.add("tokens: shared by two readers")
	}
	sim.counts.addExcuses(report)
	fail := func(err error) {
		if err != nil {
			found = append(found, err.Error())
		}
	}
	for _, r := range sim.registers {
		if !report.excusedTokenOrder {
			fail(checkRegister(r))
		}
		if r.ungatedValue != r.ungatedWrites {
			sim.counts.add("excused: update lost without the gate")
		}
	}
	found = append(found, sim.failures...)
	switch {
	case sim.unfinished > 0 && sim.stuck:
		sim.counts.add("excused: no progress with CounterOnly")
	case sim.unfinished > 0 && slices.ContainsFunc(sim.servers, (*server).hasSparedLease):
		sim.counts.add("excused: no progress behind a spared lease")
	case sim.unfinished > 0 && sim.cfg.BestEffort > 0 && sim.anyClockSetBack():
		sim.counts.add("excused: no progress in best-effort mode")
	case sim.unfinished > 0:
		found = append(found, fmt.Sprintf("progress: %d of %d clients have not acquired every lock %v after the heal",
			sim.unfinished, len(sim.clients), sim.cfg.ProgressTimeout(sim.script)))
	}
	return found, report.expectLinearizable
}

// violation records a failed check, and marks the point of failure in the trace.
func (sim *simulation) violation(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(sim.failures, text) {
		sim.failures = append(sim.failures, text)
		sim.tracef("VIOLATION %s", text)
	}
}

func (sim *simulation) tracef(format string, args ...any) {
	if sim.trace != nil {
		fmt.Fprintf(sim.trace, "%v  %s\n", time.Duration(sim.now), fmt.Sprintf(format, args...))
	}
}
