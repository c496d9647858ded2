package client

import "slices"

// maxIdleCapacity is the largest buffer that an empty fifo keeps, so that memory is freed after a burst.
const maxIdleCapacity = 1 << 12

// fifo is a first-in, first-out list. It reuses its buffer, so that a steady load allocates nothing.
type fifo[T any] struct {
	buf  []T
	head int // buf[head:] are the entries
}

func (q *fifo[T]) len() int { return len(q.buf) - q.head }

// all returns the entries in place. They are valid until the next change.
func (q *fifo[T]) all() []T { return q.buf[q.head:] }

func (q *fifo[T]) push(v T) {
	if len(q.buf) == cap(q.buf) && q.head > len(q.buf)/2 {
		q.buf = slices.Delete(q.buf, 0, q.head)
		q.head = 0
	}
	q.buf = append(q.buf, v)
}

func (q *fifo[T]) pop() T {
	v := q.buf[q.head]
	q.drop(1)
	return v
}

// drop removes the first n entries.
func (q *fifo[T]) drop(n int) {
	clear(q.all()[:n])
	q.head += n
	if q.len() > 0 {
		return
	}
	q.head = 0
	q.buf = q.buf[:0]
	if cap(q.buf) > maxIdleCapacity {
		q.buf = nil
	}
}

// filter removes the entries for which keep returns false.
func (q *fifo[T]) filter(keep func(*T) bool) {
	q.filterWhile(func() bool { return true }, keep)
}

// filterWhile is like filter, but stops when more returns false. Its cost depends only on the number of
// entries visited.
func (q *fifo[T]) filterWhile(more func() bool, keep func(*T) bool) {
	all := q.all()
	kept, seen := 0, 0
	for ; seen < len(all) && more(); seen++ {
		if keep(&all[seen]) {
			all[kept] = all[seen]
			kept++
		}
	}
	copy(all[seen-kept:], all[:kept])
	q.drop(seen - kept)
}
