package client

import (
	"container/heap"
	"math"

	"example.com/redlock/internal/monotime"
)

// timerHeap has every attempt that has not ended, with the one that is due first on top. It is
// also the Machine's only list of its attempts.
type timerHeap []timer

type timer struct {
	at      Instant
	attempt *Attempt
}

// never is the time of an attempt that needs no timer. It sorts behind every instant.
const never Instant = math.MaxInt64

// due is when the first attempt is due, or zero.
func (h timerHeap) due() Instant {
	if len(h) == 0 || h[0].at == never {
		return 0
	}
	return h[0].at
}

// update adds, moves or removes an attempt after a step.
func (h *timerHeap) update(a *Attempt) {
	i := int(a.sched.heapIndex) - 1
	if a.ended() {
		if i >= 0 {
			heap.Remove(h, i)
		}
		return
	}
	if i < 0 {
		heap.Push(h, a)
		return
	}
	if at := monotime.Earlier(a.Due(), never); (*h)[i].at != at {
		(*h)[i].at = at
		heap.Fix(h, i)
	}
}

func (h timerHeap) Len() int           { return len(h) }
func (h timerHeap) Less(i, j int) bool { return h[i].at < h[j].at }

func (h timerHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].attempt.sched.heapIndex = int32(i + 1)
	h[j].attempt.sched.heapIndex = int32(j + 1)
}

// Push takes an *Attempt and not a timer, which would have to be allocated.
func (h *timerHeap) Push(x any) {
	a := x.(*Attempt)
	*h = append(*h, timer{monotime.Earlier(a.Due(), never), a})
	a.sched.heapIndex = int32(len(*h))
}

func (h *timerHeap) Pop() any {
	last := len(*h) - 1
	a := (*h)[last].attempt
	a.sched.heapIndex = 0
	(*h)[last] = timer{}
	*h = (*h)[:last]
	return a
}
