package sim

import (
	"math/rand/v2"
	"slices"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// GenerateScript derives the faults of a run from its configuration. Each script omits some kinds of fault
// entirely, so that the remaining kinds can drive the system into rarer states.
func GenerateScript(c Config) Script {
	g := generator{Config: c, rnd: stream(c.Seed, streamScript)}
	if c.Reclaims {
		return g.reclaimableLosses()
	}
	g.initialRates()
	kinds := g.subset(2,
		g.partition, g.partition, g.messageFault, g.messageFault, g.slow, g.suspend, g.stall, g.crash, g.freeze, g.down, g.rate, g.step, g.wall, g.operator, g.hangUp)
	if g.rnd.IntN(2) == 0 {
		kinds = append(kinds, g.subset(1, g.restart, g.restart, g.restore, g.promote, g.forget, g.flush, g.bootWithWrongClock)...)
	}
	if g.BeyondAssumptions {
		kinds = append(kinds, g.operator, g.step, g.stall)
		if g.rnd.IntN(4) == 0 {
			kinds = append(kinds, g.rewind, g.rewind)
		}
	}
	if g.FrequentLosses {
		kinds = append(kinds, g.restart, g.restore, g.forget, g.flush)
	}
	if g.Evictions {
		kinds = append(kinds, g.evict, g.evict, g.squeeze, g.squeeze)
	}
	if g.Placement != protocol.AtAddress {
		kinds = append(kinds, g.failover, g.failover, g.failover)
	}
	if g.MovingAddresses {
		kinds = append(kinds, g.failover, g.failover, g.move, g.move)
	}
	if g.Placement == protocol.BehindSentinel {
		kinds = append(kinds, g.failback)
	}
	if g.ClockJumps {
		kinds = g.jumpingClocks()
	}
	every := pick(g.rnd, c.MinTTL/2, c.MinTTL, c.MaxTTL/2)
	for g.now < c.FaultPeriod {
		pick(g.rnd, kinds...)()
		g.now += g.upTo(2 * every)
	}
	// Parsing sorts the script by time. That is needed because pairs, such as down and up, were added together.
	s, err := Parse(g.script.String())
	if err != nil {
		panic(err)
	}
	if !c.BeyondAssumptions {
		for i := firstUnsafeFault(c, s); i >= 0; i = firstUnsafeFault(c, s) {
			s = slices.Delete(s, i, i+1)
		}
	}
	return s
}

// subset returns a random subset of kinds with no fewer than least elements.
func (g *generator) subset(least int, kinds ...func()) []func() {
	g.rnd.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	return kinds[:least+g.rnd.IntN(len(kinds)-least)]
}

// generator builds a random script. Most of its methods add one kind of fault at the time now.
type generator struct {
	Config
	rnd    *rand.Rand
	now    time.Duration
	script Script
	// noLossUntil delays the next data loss, so that the nodes have something to lose again by then.
	noLossUntil time.Duration
}

func (g *generator) add(after time.Duration, f Fault) {
	f.At = g.now + after
	g.script = append(g.script, f)
}

// upTo returns a random duration of at most limit, in whole milliseconds.
func (g *generator) upTo(limit time.Duration) time.Duration {
	return time.Duration(1+g.rnd.Int64N(max(limit.Milliseconds(), 1))) * time.Millisecond
}

func (g *generator) node() Target   { return Target{'n', g.rnd.IntN(g.Nodes)} }
func (g *generator) client() Target { return Target{'c', g.rnd.IntN(g.Clients)} }

// fraction returns a random multiple of 0.001 up to limit. Such values survive printing and parsing unchanged.
func (g *generator) fraction(limit float64) float64 {
	return float64(g.rnd.IntN(int(limit*1000)+1)) / 1000
}

// initialRates makes some nodes' clocks drift from the start, mostly at the largest rate allowed.
func (g *generator) initialRates() {
	for i := range g.Nodes {
		if g.rnd.IntN(2) == 0 {
			amount := pick(g.rnd, g.Drift.Rate, g.Drift.Rate, -g.Drift.Rate, g.fraction(g.Drift.Rate))
			g.add(0, Fault{Verb: Rate, To: Target{'n', i}, Fraction: amount})
		}
	}
}

func (g *generator) rate() {
	amount := pick(g.rnd, g.Drift.Rate, -g.Drift.Rate, 0, g.fraction(g.Drift.Rate))
	g.add(0, Fault{Verb: Rate, To: g.node(), Fraction: amount})
}

func (g *generator) partition() {
	from, to := g.client(), g.node()
	switch g.rnd.IntN(4) {
	case 0:
		from.Index = -1
	case 1:
		to.Index = -1
	}
	if g.rnd.IntN(2) == 0 {
		from, to = to, from
	}
	g.add(0, Fault{Verb: Partition, From: from, To: to})
	g.add(g.upTo(g.MaxTTL), Fault{Verb: Heal, From: from, To: to})
}

func (g *generator) slow() {
	from, to := g.client(), g.node()
	if g.rnd.IntN(2) == 0 {
		from, to = to, from
	}
	g.add(0, Fault{Verb: Slow, From: from, To: to, For: g.upTo(2 * g.timeout(g.MinTTL))})
	g.add(g.upTo(2*g.MaxTTL), Fault{Verb: Slow, From: from, To: to})
}

func (g *generator) messageFault() {
	g.add(0, Fault{Verb: pick(g.rnd, Drop, Dup, Reorder, Split), Fraction: g.fraction(pick(g.rnd, 0, 0.02, 0.3))})
}

func (g *generator) suspend() {
	g.add(0, Fault{Verb: Suspend, To: g.client(), For: g.upTo(pick(g.rnd, g.MinTTL, g.MaxTTL, 2*g.MaxTTL))})
}

// hangUp breaks a node's connections to one client or to all clients.
func (g *generator) hangUp() {
	from := g.client()
	if g.rnd.IntN(3) == 0 {
		from.Index = -1
	}
	g.add(0, Fault{Verb: HangUp, From: from, To: g.node()})
}

func (g *generator) stall() {
	g.add(0, Fault{Verb: Stall, Fraction: g.fraction(0.02)})
	g.add(g.upTo(g.MaxTTL), Fault{Verb: Stall})
}

func (g *generator) crash() { g.add(0, Fault{Verb: Crash, To: g.client()}) }

func (g *generator) freeze() {
	n := g.node()
	g.add(0, Fault{Verb: Freeze, To: n})
	g.add(g.upTo(g.MaxTTL), Fault{Verb: Thaw, To: n})
}

func (g *generator) down() {
	n := g.node()
	g.add(0, Fault{Verb: Down, To: n})
	g.add(g.upTo(g.MaxTTL), Fault{Verb: Up, To: n})
}

// addDataLoss adds f for one node, or for several nodes in quick succession.
func (g *generator) addDataLoss(f Fault) {
	if g.now < g.noLossUntil {
		return
	}
	g.noLossUntil = g.now + g.upTo(4*g.MaxTTL)
	after := time.Duration(0)
	for range pick(g.rnd, 1, 1, 1, 1, 2, g.Nodes) {
		f.To = g.node()
		if g.now+after < g.FaultPeriod {
			g.add(after, f)
		}
		after += g.upTo(g.MaxTTL / 4)
	}
	if g.rnd.IntN(2) == 0 {
		// Also make a client's wall clock jump while it may be timing the quarantine.
		g.add(g.upTo(g.MaxTTL), Fault{Verb: Wall, To: g.client(), For: time.Hour})
	}
}

func (g *generator) restart() { g.addDataLoss(Fault{Verb: Restart}) }
func (g *generator) forget()  { g.addDataLoss(Fault{Verb: Restart, Forget: true}) }
func (g *generator) flush()   { g.addDataLoss(Fault{Verb: Flush}) }
func (g *generator) restore() { g.addDataLoss(Fault{Verb: Restore, For: g.snapshotAge()}) }
func (g *generator) rewind()  { g.addDataLoss(Fault{Verb: Rewind, For: g.snapshotAge()}) }
func (g *generator) promote() { g.addDataLoss(Fault{Verb: Promote, For: g.snapshotAge()}) }

// snapshotAge returns a random age for the data that a node comes back with.
func (g *generator) snapshotAge() time.Duration {
	return g.upTo(pick(g.rnd, g.MinTTL/2, g.MaxTTL, 3*g.MaxTTL))
}

// bootWithWrongClock restarts a node without data and with a wrong clock, which is corrected later. That
// is safe while the quarantine outlasts the reclaimed leases that expire early.
func (g *generator) bootWithWrongClock() {
	n, amount := g.node(), pick(g.rnd, time.Minute, time.Hour)
	g.add(0, Fault{Verb: Restart, To: n, Forget: true})
	g.add(g.upTo(g.MaxTTL), Fault{Verb: Step, To: n, For: amount})
	g.add(g.MaxTTL+g.upTo(g.MaxTTL), Fault{Verb: Step, To: n, For: -amount})
}

// wall makes a client's wall clock jump. That ends no lease, but may lengthen one that was not released.
func (g *generator) wall() {
	amount := pick(g.rnd, time.Second, time.Minute, time.Hour)
	g.add(0, Fault{Verb: Wall, To: g.client(), For: g.upTo(2*amount) - amount})
}

func (g *generator) operator() {
	verb := Break
	if g.BeyondAssumptions {
		verb = pick(g.rnd, Break, Free, Free, Free)
	}
	g.add(0, Fault{Verb: verb, To: Target{'x', g.rnd.IntN(g.Names)}})
}

// step makes a node's clock jump. The jump may exceed maxSafeStep only if any two quorums share more than
// one node, or if the run is BeyondAssumptions.
func (g *generator) step() {
	n, limit := g.node(), maxSafeStep(g.Config)
	if wide := 2*g.Quorum-g.Nodes > 1; g.BeyondAssumptions || wide && g.rnd.IntN(2) == 0 {
		amount := pick(g.rnd, time.Second, 10*time.Second, time.Hour)
		g.add(0, Fault{Verb: Step, To: n, For: g.upTo(2*amount) - amount})
		return
	}
	g.add(0, Fault{Verb: Step, To: n, For: pick(g.rnd, limit, limit, -limit, g.upTo(limit))})
}
