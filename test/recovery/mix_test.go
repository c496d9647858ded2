package recovery_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"example.com/redlock"
)

const ms = time.Millisecond

// mix is a load on locks or a semaphore, and what disturbs it.
type mix struct {
	seed    uint64
	kind    kind
	setup   setup
	lockers int
	// period is the time after which the random arrivals repeat.
	period time.Duration
	// classes begins with the callers whose service matters most.
	classes     []class
	disturbance disturbance
}

func (m mix) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "mix %d, %s (%d slots), %+v, with %s, under:", m.seed, m.kind.name, m.kind.slots, m.setup, m.disturbance.name)
	for _, c := range m.classes {
		fmt.Fprintf(&b, "\n%v", c)
	}
	return b.String()
}

// with returns m with lock in place of the lockFunc of every class.
func (m mix) with(lock lockFunc) mix {
	m.classes = slices.Clone(m.classes)
	for i := range m.classes {
		m.classes[i].lock = lock
	}
	return m
}

// isTrueOverload reports whether callers ask for more than the lock can serve, while the work of one caller from
// each Locker fits into half of the shortest deadline.
func (m mix) isTrueOverload() bool {
	load, work, patience := 0.0, time.Duration(0), m.classes[0].patience()
	for _, c := range m.classes {
		load += c.load
		work = max(work, c.work)
		patience = min(patience, c.patience())
	}
	return load > 1 && time.Duration(m.lockers)*work <= patience/2
}

// generator makes the random choices of one mix.
type generator struct {
	*rand.Rand
	kind    kind
	lockers int
}

func pick[T any](g generator, among ...T) T { return among[g.IntN(len(among))] }

func (g generator) between(low, high float64) float64 { return low + (high-low)*g.Float64() }

// newMix returns the mix of a seed. Any fifteen consecutive seeds combine each disturbance with each kind of load.
func newMix(seed uint64, kind kind, setup setup) mix {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 0)), kind: kind}
	g.lockers = pick(g, 1, 2, 3, 5, 10)
	shapes := []func() []class{g.belowCapacity, g.besideWorkers, g.aboveCapacity}
	m := mix{
		seed: seed, kind: kind, setup: setup, lockers: g.lockers, period: period,
		classes:     shapes[seed%uint64(len(shapes))](),
		disturbance: disturbances[seed%uint64(len(disturbances))],
	}
	if kind.lock != nil {
		return m.with(kind.lock)
	}
	return m
}

func (g generator) belowCapacity() []class {
	load := g.between(0.3, 0.95)
	others := g.others(load * g.between(0.2, 0.7))
	for _, c := range others {
		load -= c.load
	}
	return append([]class{g.requests(load)}, others...)
}

// besideWorkers returns requests that spend much of their time in the queue behind workers, so that many of them
// must be in the queue at once.
func (g generator) besideWorkers() []class {
	requests, workers := g.requests(g.between(0.05, 0.5)), g.workers()
	ahead := float64(requests.patience()) * g.between(0.2, 0.9) * (1 - requests.load) * float64(g.kind.slots)
	workers.workers = max(int(ahead/float64(workers.cost(roundTrip))), 1)
	return []class{requests, workers}
}

func (g generator) aboveCapacity() []class {
	return append([]class{g.requests(g.between(1.3, 4))}, g.others(g.between(0.1, 0.5))...)
}

// others returns up to two classes, whose arrivals ask for at most load.
func (g generator) others(load float64) []class {
	classes := make([]class, g.IntN(3))
	for i := range classes {
		classes[i] = pick(g, g.requests, g.jobs, g.readers, func(float64) class { return g.workers() })(load / float64(len(classes)))
	}
	return classes
}

func (g generator) class(name string, load float64) class {
	return class{
		name: name, load: load, lock: pick(g, withDo(hot, redlock.Exclusive), withAcquire),
		lockers: g.Perm(g.lockers)[:pick(g, g.lockers, 1+g.IntN(g.lockers))], work: pick(g, 10*ms, 20*ms, 50*ms),
		spread: g.kind.spread(),
	}
}

// requests give up soon, because of their deadline, their Wait or a client that hangs up.
func (g generator) requests(load float64) class {
	c := g.class("requests", load)
	c.deadline = 5 * time.Second
	*pick(g, &c.deadline, &c.deadline, &c.wait, &c.hangUp) = pick(g, 300*ms, 500*ms, 1000*ms)
	if c.hangUp > 0 { // a Locker cannot tell in advance which of two equal requests will hang up first
		c.deadline = 10 * c.hangUp
	}
	c.earlyHangUps = pick(g, 0, 0, 0.05)
	return c
}

func (g generator) jobs(load float64) class {
	c := g.class("jobs", load)
	c.deadline = pick(g, 0, 2*time.Second, 5*time.Second, 30*time.Second)
	return c
}

func (g generator) readers(load float64) class {
	c := g.class("readers", load)
	c.lock = withDo(hot, redlock.Shared)
	c.deadline = pick(g, 500*ms, 5*time.Second)
	return c
}

func (g generator) workers() class {
	c := g.class("workers", 0)
	c.workers = 1 + g.IntN(6)
	c.deadline = pick(g, 0, time.Second, 30*time.Second)
	return c
}
