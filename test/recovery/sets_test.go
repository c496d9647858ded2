package recovery_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
)

func TestSetMixes(t *testing.T) {
	newScore(t, 4).add(t, *mixes/5, func(seed uint64) comparison {
		return generator{Rand: rand.New(rand.NewPCG(seed, 0))}.setMix(seed)
	})
}

// setLoad is a mix whose classes may each need several locks.
type setLoad struct {
	mix
	// names has the sorted names of each class.
	names [][]string
}

func (l *setLoad) add(c class, names ...string) {
	c.name, c.spread = fmt.Sprint(c.name, names), c.work/2
	c.lockers = []int{len(l.classes) % l.lockers}
	if c.lock == nil && len(names) == 1 {
		c.lock = withDo(names[0], redlock.Exclusive)
	} else if c.lock == nil {
		c.lock = withSet(names...)
	}
	l.classes, l.names = append(l.classes, c), append(l.names, names)
}

// withOrderedSets demands that each class which the reference serves well finishes 0.9 as many calls.
func (l *setLoad) withOrderedSets() comparison {
	reference := l.mix
	reference.classes = slices.Clone(l.classes)
	for i, names := range l.names {
		reference.classes[i].lock = inOrder(names...)
	}
	judge := func(got, want []tally) (faults []string) {
		for i, c := range l.classes {
			switch {
			case want[i].finished < 9*want[i].failed:
			case c.workers > 0:
				faults = append(faults, finishesLess(c.name, got[i], want[i], 0.8)...)
			default:
				faults = append(faults, finishesLess(c.name, got[i], want[i], 0.9)...)
			}
		}
		return faults
	}
	return comparison{l.mix, reference, judge}
}

// setMix returns jobs that need several locks. Workers keep one of those busy, and requests use the others.
func (g generator) setMix(seed uint64) comparison {
	l := &setLoad{mix: mix{seed: seed, kind: kind{name: "sets", slots: 1}, setup: engines[seed%2], lockers: 3, disturbance: undisturbed}}
	names := []string{"a", "b", "c", "d"}[:2+g.IntN(3)]
	busy := 1 + g.IntN(len(names)-1)
	workers := class{name: "workers", workers: 1 + g.IntN(3), work: pick(g, 100*ms, 500*ms, 2*time.Second, 5*time.Second)}
	// round is the usual time that it takes to get through the queue of the busy lock.
	round := time.Duration(workers.workers) * workers.work
	l.period = 100 * round

	jobs := class{name: "jobs", work: workers.work / pick[time.Duration](g, 2, 10)}
	jobs.load = pick(g, 0.2, 0.4) * float64(jobs.work) / float64(round)
	*pick(g, &jobs.wait, &jobs.deadline) = round * pick[time.Duration](g, 0, 3, 4, 8)
	l.add(jobs, names...)
	switch rivals := names[g.IntN(busy):]; g.IntN(4) {
	case 0:
		l.add(jobs, rivals...)
	case 1:
		jobs.name, jobs.lock = "jobs that never step back", inOrder(rivals...)
		l.add(jobs, rivals...)
	}
	for i, name := range names {
		if i == busy {
			l.add(workers, name)
		} else if g.IntN(4) > 0 {
			l.add(class{name: "requests", load: pick(g, 0.1, 0.3, 0.5), work: round / pick[time.Duration](g, 5, 10)}, name)
		}
	}
	return l.withOrderedSets()
}

// A set that holds a while it waits for b blocks the set ahead of it, which has given a back.
func TestEqualSetsDoNotBlockEachOther(t *testing.T) {
	l := &setLoad{mix: mix{kind: kind{name: "sets", slots: 1}, lockers: 3, period: 30 * time.Second, disturbance: undisturbed}}
	l.add(class{name: "jobs", load: 0.025, work: 10 * ms}, "a", "b")
	l.add(class{name: "workers", workers: 3, work: 100 * ms}, "b")
	l.add(class{name: "requests", load: 0.3, work: 60 * ms}, "a")
	l.setup = engines[0]
	l.withOrderedSets().wantNoMiss(t)
}

// One pass through the queue of b fits into the jobs' Wait, but two may not.
func TestASetKeepsItsTurn(t *testing.T) {
	l := &setLoad{mix: mix{kind: kind{name: "sets", slots: 1}, lockers: 3, period: 5 * time.Minute, disturbance: undisturbed}}
	l.add(class{name: "jobs", workers: 1, work: 100 * ms, rest: 2 * time.Second, wait: 7 * time.Second}, "a", "b")
	l.add(class{name: "workers", workers: 2, work: 2 * time.Second}, "b")
	l.add(class{name: "requests", load: 0.4, work: 100 * ms}, "a")
	onBothEngines(t, l.mix, wantFirstClassServed)
}
