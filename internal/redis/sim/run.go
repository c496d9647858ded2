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

// world is everything in one run.
type world struct {
	cfg    Config
	script Script
	*eventQueue
	net       *network
	counts    *Counts
	byWaiter  map[string]*caller
	servers   []*server
	clients   []*computer
	registers []*register
	history   []*Hold
	failures  []string
	trace     io.Writer
	stall     float64 // how often a process stands still after a send
	// calm is the second phase, which ends at the latest at end. missing counts
	// the clients that have not had all names.
	calm    bool
	end     monotime.Instant
	missing int
	// settled is when, in that phase, nothing is left of the faults, nor of the last
	// quarantine. whole tells that all nodes were healed.
	settled monotime.Instant
	whole   bool
	// stuck tells that in the second phase a node was kept out by CounterOnly.
	stuck bool
	// misled tells that so many clocks were wrong that a stamp has shortened a quarantine.
	misled bool
	// abandoned is, by name, until when nodes may have a key that nobody is going to release.
	abandoned []monotime.Instant
}

// Result is what came of a run.
type Result struct {
	Config Config
	Script Script
	// Failures are violations, the most trusted check first.
	Failures []string
	Counts   *Counts
	History  []*Hold
	// Sound tells that the history is to be one of a lock: the faults were no more
	// than what leases and tokens bear.
	Sound bool
	// Events is how many things happened, Progress how long the second phase
	// took.
	Events   uint64
	Progress time.Duration
}

// maxEvents is more than any run needs.
const maxEvents = 1_000_000

// Run runs a script. What happens is written to trace, which may be nil.
func Run(c Config, s Script, trace io.Writer) *Result {
	w := newWorld(c, s, trace)
	healed := w.now.Add(c.FaultPeriod)
	w.until(healed, func() bool { return false })
	w.heal()
	w.until(w.end, func() bool { return w.missing == 0 })
	progress := w.now.Sub(healed)
	if w.missing > 0 {
		progress = 0 // there was none
	}
	if w.missing == 0 {
		w.checkNothingLeft()
	}
	failures, sound := w.check() // counts, too
	return &Result{
		Config: c, Script: w.script, Failures: failures, Counts: w.counts, History: w.history, Sound: sound,
		Events: w.eventQueue.count, Progress: progress,
	}
}

func newWorld(c Config, s Script, trace io.Writer) *world {
	w := &world{
		cfg: c, script: s, trace: trace, eventQueue: &eventQueue{now: 1}, counts: newCounts(),
		net: newNetwork(c), byWaiter: map[string]*caller{}, abandoned: make([]monotime.Instant, c.Names),
	}
	for i := range c.Nodes {
		w.servers = append(w.servers, newServer(w, i))
	}
	for range c.Names {
		w.registers = append(w.registers, &register{})
	}
	for i := range c.Clients {
		w.clients = append(w.clients, &computer{
			world: w, index: i, wall: c.ClientOffset[i], rnd: stream(c.Seed, streamClient+uint64(i)), oldMasters: make([]*server, c.Nodes),
		})
	}
	for _, f := range s {
		if slices.Contains([]Verb{Restore, Promote, Rewind, Failover, Failback}, f.Verb) {
			w.eventQueue.after(f.At-f.For, func() { w.backUp(f) })
		}
		w.eventQueue.after(f.At, func() { w.strike(f) })
	}
	for _, k := range w.clients {
		k.boot().employ()
	}
	if c.Minority {
		w.rotate()
	}
	return w
}

// until lets time go by up to t, or until done.
func (w *world) until(t monotime.Instant, done func() bool) {
	for !done() && w.eventQueue.count < maxEvents && w.step(t) {
	}
	if w.eventQueue.count >= maxEvents {
		w.violation("livelock: %d events", w.eventQueue.count)
	}
	if !done() {
		w.now = max(w.now, t)
	}
}

// backUp has the nodes that f will strike keep the data that it will bring back.
func (w *world) backUp(f Fault) {
	each(f.To, w.servers, func(s *server) { s.backups[f] = s.model.Clone() })
}

// strike makes a fault happen.
func (w *world) strike(f Fault) {
	w.counts.add("fault: " + string(f.Verb))
	w.tracef("%v", f)
	switch {
	case w.net.strike(f):
	case f.Verb == Stall:
		w.stall = f.Fraction
	case f.To.Kind == 'x':
		each(f.To, lockNames[:w.cfg.Names], func(name string) { w.operate(name, f.Verb == Free) })
	case f.To.Kind == 'c':
		each(f.To, w.clients, func(c *computer) { c.strike(f) })
	case f.Verb == Failover:
		each(f.To, w.servers, func(s *server) { s.failOver(f.From).strike(f) })
	default:
		each(f.To, w.servers, func(s *server) { s.strike(f) })
	}
}

// each calls f for those of all that e stands for.
func each[T any](e End, all []T, f func(T)) {
	for i, one := range all {
		if e.is(i) {
			f(one)
		}
	}
}

// operate is an operator who breaks a lease on the nodes that can be reached.
func (w *world) operate(name string, now bool) {
	for _, s := range w.servers {
		call := &protocol.Call{Keys: keyspace, MaxTTL: w.cfg.MaxTTL.Milliseconds(), Ops: []protocol.Op{{Kind: protocol.Inspect, Name: name}}}
		for _, a := range s.call(call) {
			call.Ops[0] = protocol.Op{Kind: protocol.Break, Name: name, ID: a.Holder, Now: now}
			s.call(call)
		}
	}
}

// heal ends the faults of at least a quorum of nodes, of everything between
// them and the clients, and of the clients, and has every client acquire every
// name. What is left of the nodes stays as it is.
func (w *world) heal() {
	rnd := stream(w.cfg.Seed, streamHeal)
	w.stall = 0
	well := w.cfg.Quorum + rnd.IntN(w.cfg.Nodes-w.cfg.Quorum+1)
	for _, i := range rnd.Perm(w.cfg.Nodes)[:well] {
		w.net.heal(i)
		w.servers[i].down = false
		w.servers[i].frozen.open(rnd)
	}
	w.calm = true
	w.end = w.now.Add(w.cfg.Patience(w.script))
	w.whole = well == w.cfg.Nodes
	w.unsettle()
	w.missing = len(w.clients)
	for _, c := range w.clients {
		c.running.resume()
		k := &worker{process: c.running, secondPhase: true}
		for name := range w.cfg.Names {
			k.goals = append(k.goals, goal{name: name})
		}
		for name := range w.cfg.Names {
			k.goals = append(k.goals, goal{name: name, settled: true})
		}
		k.rest()
	}
}

// checkNothingLeft demands that nodes and machines come to rest once nobody wants a name. Keys
// last longer where a clock went back.
func (w *world) checkNothingLeft() {
	w.until(w.now.Add(3*w.cfg.leftover()+w.cfg.Hold), func() bool { return false })
	for _, s := range w.servers {
		for _, key := range s.model.Keys(s.clock()) {
			if strings.HasPrefix(key, keyspace.Namespace+":{") && !w.script.setsBack(s.index) {
				w.violation("left behind: n%d keeps %s", s.index, key)
			}
		}
	}
	for _, c := range w.clients {
		if m := c.running.machine; len(c.running.callers) > 0 || m.Busy() || m.HasWaiters() || m.Due() != 0 {
			w.violation("left behind: c%d has %d callers; busy %v, waits %v, due %d", c.index, len(c.running.callers), m.Busy(), m.HasWaiters(), m.Due())
		}
	}
}

// lingers reports whether a clock went back, so that the key of a dead holder may still block a name.
func (w *world) lingers() bool {
	return slices.ContainsFunc(w.servers, func(s *server) bool { return w.script.setsBack(s.index) })
}

// check returns everything that must hold and does not, and whether the history
// has to be that of a lock.
func (w *world) check() (found []string, sound bool) {
	j := judge(w.cfg, w.script, w.history, w.misled)
	found = j.failures
	for _, h := range w.history {
		if h.ByClock {
			w.counts.either(ClocksAgree(w.cfg, w.script), "tokens: by clocks that agree", "tokens: by clocks that do not")
			break
		}
	}
	if twins(w.history) {
		w.counts.add("tokens: one for two readers")
	}
	if j.overlaps {
		w.counts.add("beyond what leases bear: two holders")
	}
	if j.disorder {
		w.counts.add("beyond what clocks bear: tokens out of order")
	}
	fail := func(err error) {
		if err != nil {
			found = append(found, err.Error())
		}
	}
	for _, r := range w.registers {
		if !j.disorder {
			fail(checkRegister(r))
		}
		if r.loose != r.written {
			w.counts.add("beyond what leases bear: update lost without the gate")
		}
	}
	found = append(found, w.failures...)
	switch {
	case w.missing > 0 && w.stuck:
		w.counts.add("beyond what counters bear: no progress")
	case w.missing > 0 && w.cfg.BestEffort > 0 && w.lingers():
		w.counts.add("beyond what best effort bears: no progress")
	case w.missing > 0:
		found = append(found, fmt.Sprintf("progress: %d of %d clients have not had every name %v after the heal",
			w.missing, len(w.clients), w.cfg.Patience(w.script)))
	}
	return found, j.sound
}

// violation notes what must not happen, where it happens.
func (w *world) violation(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(w.failures, text) {
		w.failures = append(w.failures, text)
		w.tracef("VIOLATION %s", text)
	}
}

func (w *world) tracef(format string, args ...any) {
	if w.trace != nil {
		fmt.Fprintf(w.trace, "%v  %s\n", time.Duration(w.now), fmt.Sprintf(format, args...))
	}
}
