package overload

import "cmp"

// byDeadline is a heap of parked callers, with the most time left on top. Callers with the same deadline,
// such as the workers of one job, keep their order.
type byDeadline []*Caller

func (h byDeadline) Len() int { return len(h) }

func (h byDeadline) Less(i, j int) bool {
	return cmp.Or(h[j].waitEnd.Compare(h[i].waitEnd), cmp.Compare(h[i].arrival, h[j].arrival)) < 0
}

func (h byDeadline) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *byDeadline) Push(x any) {
	c := x.(*Caller)
	c.index = len(*h)
	*h = append(*h, c)
}

func (h *byDeadline) Pop() any {
	last := len(*h) - 1
	c := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	c.index = notParked
	return c
}
