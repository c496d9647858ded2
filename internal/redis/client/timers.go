package client

import (
	"container/heap"
	"math"

	"example.com/redlock/internal/monotime"
)

// timerHeap is a heap of the attempts that have not ended, by when they are due.
type timerHeap []timer

type timer struct {
	at      Instant
	attempt *Attempt
}

// never sorts behind every instant.
const never Instant = math.MaxInt64

// due is when the first attempt is due, or zero.
func (g timerHeap) due() Instant {
	if len(g) == 0 || g[0].at == never {
		return 0
	}
	return g[0].at
}

// update puts an attempt where it belongs after a step.
func (g *timerHeap) update(a *Attempt) {
	i, at := int(a.sched.heapIndex)-1, monotime.Earlier(a.Due(), never)
	switch ended := a.phase == phaseDone || a.phase == phaseLost; {
	case ended && i < 0:
	case ended:
		heap.Remove(g, i)
	case i < 0:
		heap.Push(g, a)
	case (*g)[i].at != at:
		(*g)[i].at = at
		heap.Fix(g, i)
	}
}

func (g timerHeap) Len() int           { return len(g) }
func (g timerHeap) Less(i, j int) bool { return g[i].at < g[j].at }

func (g timerHeap) Swap(i, j int) {
	g[i], g[j] = g[j], g[i]
	g[i].attempt.sched.heapIndex, g[j].attempt.sched.heapIndex = int32(i+1), int32(j+1)
}

func (g *timerHeap) Push(x any) {
	a := x.(*Attempt)
	*g = append(*g, timer{monotime.Earlier(a.Due(), never), a})
	a.sched.heapIndex = int32(len(*g))
}

func (g *timerHeap) Pop() any {
	last := len(*g) - 1
	a := (*g)[last].attempt
	(*g)[last], a.sched.heapIndex = timer{}, 0
	*g = (*g)[:last]
	return a
}
