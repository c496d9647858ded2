package recovery_test

import (
	"math/rand/v2"
	"time"
)

// family is a kind of load on which the overload rule could do worse than a fair queue, or should do much better.
type family struct {
	name string
	// shape completes a mix whose only class is requests that ask for nothing yet, and give up after patience.
	shape func(g generator, m *mix, patience time.Duration)
}

var families = []family{
	{"edge", waitReachesTimeout},
	{"edge-semaphore", onSemaphore(waitReachesTimeout)},
	{"near", waitNearsTimeout},
	{"near-semaphore", onSemaphore(waitNearsTimeout)},
	{"busy", nearCapacity},
	{"loops", loopingRequests},
	{"overload", overloaded},
	{"overload-30-lockers", overloadedByManyLockers},
	{"overload-semaphore", onSemaphore(overloaded)},
	{"overload-set", overloadedSet},
	{"flood", flooded},
}

// mix returns the family's load for a seed. Even and odd seeds use different engines.
func (f family) mix(seed uint64) mix {
	g := generator{Rand: rand.New(rand.NewPCG(seed, 77)), kind: plainLock}
	g.lockers = pick(g, 1, 1, 2, 3, 10)
	requests := g.class("requests", 0)
	requests.lockers = g.Perm(g.lockers)
	requests.work, requests.distribution = pick(g, 20*ms, 20*ms, 50*ms), pick(g, "", uniform, exponential, longTail)
	requests.earlyHangUps = pick(g, 0, 0, 0.05)
	patience := pick(g, 300*ms, 500*ms, 500*ms, 1000*ms)
	g.giveUpAfter(&requests, patience)
	m := mix{
		seed: seed, kind: plainLock, setup: engines[seed%2], lockers: g.lockers, period: period,
		classes: []class{requests}, disturbance: slowHolderThen(recoveryTime),
	}
	f.shape(g, &m, patience)
	if m.kind.lock != nil {
		return m.with(m.kind.lock)
	}
	return m
}

// giveUpAfter chooses what ends the calls of c after about d.
func (g generator) giveUpAfter(c *class, d time.Duration) {
	c.deadline, c.deadlineSpread, c.wait, c.hangUp = d, 0, 0, 0
	switch g.IntN(6) {
	case 0:
		c.deadlineSpread = d * 2 / 5
	case 1:
		c.deadline, c.wait = 5*time.Second, d
	case 2:
		c.deadline, c.hangUp = 10*d, d
	}
}

// addWorkers adds as many workers without a deadline as make the requests wait for the given share of their spare time.
func addWorkers(m *mix, workers class, share float64) {
	requests := m.classes[0]
	ahead := float64(requests.patience()-requests.work) * share * (1 - requests.load) * float64(m.kind.slots)
	workers.workers = max(int(ahead/float64(workers.cost(roundTrip))), 1)
	m.classes, m.period = append(m.classes, workers), 2*period
}

// waitReachesTimeout has light requests, of which even a fair queue loses a few because of the workers.
func waitReachesTimeout(g generator, m *mix, _ time.Duration) {
	g.lockers = pick(g, 1, 1, 2)
	m.lockers, m.disturbance = g.lockers, slowHolderThen(2*period)
	requests, patience := &m.classes[0], pick(g, 500*ms, 1000*ms)
	g.giveUpAfter(requests, patience)
	requests.lockers, requests.work, requests.distribution = g.Perm(g.lockers), pick(g, 2*ms, 5*ms, 20*ms), pick(g, "", uniform)
	perSecond := pick(g, 4.0, 8.0)
	requests.load = perSecond * requests.cost(roundTrip).Seconds()
	workers := g.class("workers", 0)
	workers.work, workers.distribution = patience/pick[time.Duration](g, 10, 20), uniform
	addWorkers(m, workers, g.between(0.86, 1))
}

func waitNearsTimeout(g generator, m *mix, _ time.Duration) {
	m.disturbance = slowHolderThen(period)
	m.classes[0].load, m.classes[0].work = g.between(0.05, 0.3), pick(g, 5*ms, 20*ms, 50*ms)
	workers := g.class("workers", 0)
	workers.work, workers.distribution = pick(g, 20*ms, 50*ms), pick(g, "", uniform, uniform, exponential)
	addWorkers(m, workers, g.between(0.6, 0.98))
}

func nearCapacity(g generator, m *mix, _ time.Duration) {
	m.classes[0].load, m.period = g.between(0.75, 1.05), 2*period
}

// loopingRequests has from nearly too many to twice too many callers, which each call again at once.
func loopingRequests(g generator, m *mix, patience time.Duration) {
	requests := &m.classes[0]
	requests.workers = int(float64(patience) / float64(requests.cost(roundTrip)) * g.between(0.7, 2))
	m.period = 3 * period // because a few long holds more or less make a large difference
}

func overloaded(g generator, m *mix, _ time.Duration) {
	m.classes[0].load, m.disturbance = g.between(1.3, 5), warmUpFor(recoveryTime)
	m.classes[0].work *= time.Duration(min(m.kind.slots, 2))
}

func overloadedByManyLockers(g generator, m *mix, patience time.Duration) {
	m.lockers = 30
	m.classes[0].lockers = g.Perm(m.lockers)
	overloaded(g, m, patience)
}

func overloadedSet(g generator, m *mix, patience time.Duration) {
	m.kind = setOfTwo
	overloaded(g, m, patience)
}

// flooded is brief, because its calls take long to compute.
func flooded(g generator, m *mix, _ time.Duration) {
	requests := &m.classes[0]
	requests.load, requests.work = pick(g, 25.0, 25, 60), 20*ms
	g.giveUpAfter(requests, 500*ms)
	m.disturbance, m.period = warmUpFor(4*time.Second), 2*time.Second
}

func onSemaphore(shape func(generator, *mix, time.Duration)) func(generator, *mix, time.Duration) {
	return func(g generator, m *mix, patience time.Duration) {
		m.kind = semaphoreOf(pick(g, 2, 4))
		g.kind = m.kind
		m.classes[0].spread = m.kind.spread()
		shape(g, m, patience)
	}
}
