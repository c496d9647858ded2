package recovery_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
)

// variation changes a random mix on a semaphore.
type variation struct {
	name  string
	apply func(generator, *mix)
}

var variations = []variation{
	{"plain", func(generator, *mix) {}},
	{"tries", addTries},
	{"hang-ups", addHangUps},
	{"three-nodes", func(_ generator, m *mix) { m.setup.nodes = 3 }},
	{"limited-store", limitStore},
}

func TestSlotMixes(t *testing.T) {
	score := newScore(t, 4)
	for i, v := range variations {
		t.Run(v.name, func(t *testing.T) {
			score.add(t, *mixes/5, func(seed uint64) comparison {
				g := generator{Rand: rand.New(rand.NewPCG(seed, uint64(i)))}
				m := g.slotMix(seed)
				v.apply(g, &m)
				return withIdealSemaphore(m)
			})
		})
	}
}

// withIdealSemaphore demands that requests are served 0.9 as well as by the reference, and that workers finish 0.8 as
// much. The requests' median wait may be twice the ideal one, plus half their work and ten round trips.
func withIdealSemaphore(m mix) comparison {
	judge := func(got, want []tally) (faults []string) {
		for i, c := range m.classes {
			if c.workers > 0 {
				faults = append(faults, finishesLess(c.name, got[i], want[i], 0.8)...)
			} else if less := finishesLess(c.name, got[i], want[i], 0.9); less != nil {
				faults = append(faults, less...)
			} else if got[i].medianWait() > 2*want[i].medianWait()+c.work/2+10*m.setup.roundTrip {
				faults = append(faults, fmt.Sprintf("%s are slow: %v instead of %v", c.name, got[i], want[i]))
			}
		}
		return faults
	}
	return comparison{m.with(m.kind.lock), m.with(newIdealSemaphore(m).do), judge}
}

// slotMix returns requests below the capacity of a semaphore. One Locker may also have looping workers, and long jobs
// that keep half of the slots.
func (g generator) slotMix(seed uint64) mix {
	slots, lockers := pick(g, 1, 2, 3, 4, 8, 16, 32), pick(g, 2, 3, 10, 30)
	m := mix{seed: seed, kind: semaphoreOf(slots), setup: engines[seed%2], lockers: lockers}
	m.setup.roundTrip = pick(g, ms/2, ms, 2*ms)
	usable := slots
	if slots > 2 && g.IntN(4) == 0 {
		usable -= slots / 2
	}
	work, all := pick(g, 20*ms, 50*ms, 200*ms, 1000*ms), g.Perm(lockers)

	requests := class{name: "requests", lockers: all, load: pick(g, 0.4, 0.6, 0.75, 0.88), work: work, spread: work / 2}
	switch g.IntN(3) {
	case 0:
		requests.wait = work * pick[time.Duration](g, 1, 3, 10)
	case 1:
		requests.deadline = work * pick[time.Duration](g, 5, 25)
	}
	var others []class
	if g.IntN(2) == 0 {
		requests.lockers, requests.load = all[1:], pick(g, 0.1, 0.25)
		workers := max(usable*pick(g, 1, 2, 4)/2, 1)
		others = append(others, class{name: "workers", lockers: all[:1], workers: workers, work: work, spread: work / 2})
	}
	if usable < slots {
		others = append(others, class{name: "long jobs", lockers: all[:1], workers: slots - usable, work: time.Hour})
	}
	requests.load *= float64(usable) / float64(slots)
	m.classes = append([]class{requests}, others...)

	const calls = 600
	m.period = max(calls*requests.cost(m.setup.roundTrip)/time.Duration(usable), 3*time.Second)
	m.disturbance = pick(g, undisturbed, undisturbed, slowHolders(usable))
	return m
}

// addTries makes half of the requests or all of them use TryAcquire.
func addTries(g generator, m *mix) {
	if g.IntN(2) == 0 {
		m.classes[0].load /= 2
		m.classes = slices.Insert(m.classes, 0, m.classes[0])
	}
	m.classes[0].name, m.classes[0].wait = "tries", redlock.NoWait
}

// addHangUps gives the requests clients that leave without notice.
func addHangUps(g generator, m *mix) {
	c := &m.classes[0]
	c.hangUp = c.work * pick[time.Duration](g, 5, 25)
	c.wait, c.deadline, c.earlyHangUps = 0, pick(g, 0, 10*c.hangUp), pick(g, 0, 0.05, 0.3)
}

// limitStore lets the store serve only a few times the three requests that the ideal semaphore needs for a call.
func limitStore(g generator, m *mix) {
	perCall := m.classes[0].cost(m.setup.roundTrip) / time.Duration(m.kind.slots)
	m.setup.perRequest = min(perCall/pick[time.Duration](g, 12, 24), m.setup.roundTrip)
}
