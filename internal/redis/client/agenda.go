package client

import (
	"container/heap"
	"math"

	"example.com/redlock/internal/monotime"
)

// agenda is a heap of the attempts that have not ended, by when they are due.
type agenda []appointment

type appointment struct {
	at      Instant
	attempt *Attempt
}

// never sorts behind every instant.
const never Instant = math.MaxInt64

// due is when the first attempt is due, or zero.
func (g agenda) due() Instant {
	if len(g) == 0 || g[0].at == never {
		return 0
	}
	return g[0].at
}

// update puts an attempt where it belongs after a step.
func (g *agenda) update(a *Attempt) {
	i, at := int(a.seat.index)-1, monotime.Earlier(a.Due(), never)
	switch ended := a.phase == over || a.phase == lost; {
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

func (g agenda) Len() int           { return len(g) }
func (g agenda) Less(i, j int) bool { return g[i].at < g[j].at }

func (g agenda) Swap(i, j int) {
	g[i], g[j] = g[j], g[i]
	g[i].attempt.seat.index, g[j].attempt.seat.index = int32(i+1), int32(j+1)
}

func (g *agenda) Push(x any) {
	a := x.(*Attempt)
	*g = append(*g, appointment{monotime.Earlier(a.Due(), never), a})
	a.seat.index = int32(len(*g))
}

func (g *agenda) Pop() any {
	last := len(*g) - 1
	a := (*g)[last].attempt
	(*g)[last], a.seat.index = appointment{}, 0
	*g = (*g)[:last]
	return a
}
