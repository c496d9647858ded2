package client

import "slices"

// keptRoom is for how many entries an empty queue keeps its room. That of a burst is freed.
const keptRoom = 1 << 12

// queue is first in, first out. It uses its room again, so that a steady load allocates nothing.
type queue[T any] struct {
	room  []T
	first int
}

func (q *queue[T]) len() int { return len(q.room) - q.first }

// all returns the entries in place. They are good until the next change.
func (q *queue[T]) all() []T { return q.room[q.first:] }

func (q *queue[T]) push(v T) {
	if len(q.room) == cap(q.room) && q.first > len(q.room)/2 {
		q.room, q.first = slices.Delete(q.room, 0, q.first), 0
	}
	q.room = append(q.room, v)
}

func (q *queue[T]) pop() T {
	v := q.room[q.first]
	q.drop(1)
	return v
}

// drop removes the first n.
func (q *queue[T]) drop(n int) {
	clear(q.all()[:n])
	switch q.first += n; {
	case q.len() > 0:
	case cap(q.room) > keptRoom:
		*q = queue[T]{}
	default:
		q.room, q.first = q.room[:0], 0
	}
}

// filter keeps the entries that stay says.
func (q *queue[T]) filter(stay func(*T) bool) {
	q.filterWhile(func() bool { return true }, stay)
}

// filterWhile is filter for the first entries, as long as more says so.
func (q *queue[T]) filterWhile(more func() bool, stay func(*T) bool) {
	all, kept, seen := q.all(), 0, 0
	for ; seen < len(all) && more(); seen++ {
		if stay(&all[seen]) {
			all[kept] = all[seen]
			kept++
		}
	}
	copy(all[seen-kept:], all[:kept])
	q.drop(seen - kept)
}
