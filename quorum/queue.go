package quorum

import (
	"slices"

	"example.com/redlock/internal/protocol"
)

const (
	// maxBatch is the weight of a call: 64 operations, or more extensions,
	// which cost a node less.
	maxBatch     = 256
	fullWeight   = 4
	extendWeight = 1
)

// queue is a line of tasks, first in, first out. The zero value is empty.
type queue struct {
	tasks []*task
	head  int // tasks before it have left
}

func (q *queue) empty() bool { return q.head == len(q.tasks) }

func (q *queue) push(t *task) {
	if 2*q.head >= len(q.tasks) { // also when empty: reuse the room in front
		n := copy(q.tasks, q.tasks[q.head:])
		clear(q.tasks[n:])
		q.tasks, q.head = q.tasks[:n], 0
	}
	q.tasks = append(q.tasks, t)
}

// unshift puts t before all others.
func (q *queue) unshift(t *task) {
	if q.head > 0 {
		q.head--
		q.tasks[q.head] = t
	} else {
		q.tasks = slices.Insert(q.tasks, 0, t)
	}
}

// batch is what one call carries.
type batch struct {
	tasks  []*task
	weight int
}

// take moves tasks from q to b until it weighs enough.
func (b *batch) take(q *queue, enough int) {
	for ; !q.empty() && b.weight < enough; q.head++ {
		t := q.tasks[q.head]
		q.tasks[q.head] = nil
		b.tasks = append(b.tasks, t)
		if t.op.Kind == protocol.Extend {
			b.weight += extendWeight
		} else {
			b.weight += fullWeight
		}
	}
}

// remove takes out the tasks that gone says.
func (q *queue) remove(gone func(*task) bool) {
	rest := q.tasks[q.head:q.head]
	for _, t := range q.tasks[q.head:] {
		if !gone(t) {
			rest = append(rest, t)
		}
	}
	clear(q.tasks[q.head+len(rest):])
	q.tasks = q.tasks[:q.head+len(rest)]
}
