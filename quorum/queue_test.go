package quorum

import (
	"math/rand/v2"
	"slices"
	"testing"

	"example.com/redlock/internal/protocol"
)

// TestQueue compares the queue with a plain slice over random operations.
func TestQueue(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	var q queue
	var want []*task
	for step := range 20_000 {
		switch rnd.IntN(4) {
		case 0, 1:
			kind := protocol.Acquire
			if rnd.IntN(2) == 0 {
				kind = protocol.Extend
			}
			x := &task{op: protocol.Op{Kind: kind}, lane: step}
			q.push(x)
			want = append(want, x)
		case 2:
			b := batch{weight: maxBatch - rnd.IntN(12)}
			b.take(&q, maxBatch)
			got, n := b.tasks, len(b.tasks)
			if !slices.Equal(got, want[:n]) {
				t.Fatalf("step %d: took other tasks than the first %d", step, n)
			}
			want = want[n:]
			if len(want) > 0 && b.weight < maxBatch {
				t.Fatalf("step %d: took %d with room left", step, n)
			}
			if rnd.IntN(3) == 0 {
				for _, x := range slices.Backward(got) {
					q.unshift(x)
				}
				want = append(slices.Clone(got), want...)
			}
		case 3:
			odd := rnd.IntN(2)
			gone := func(x *task) bool { return x.lane%7 == odd }
			q.remove(gone)
			want = slices.DeleteFunc(want, gone)
		}
		if q.empty() != (len(want) == 0) || !slices.Equal(q.tasks[q.head:], want) {
			t.Fatalf("step %d: queue has %d tasks, want %d", step, len(q.tasks)-q.head, len(want))
		}
		if spare := q.tasks[:q.head]; slices.ContainsFunc(spare, func(x *task) bool { return x != nil }) {
			t.Fatalf("step %d: a task that left is still referred to", step)
		}
	}
}

func TestABatchCarries64OrMoreExtensions(t *testing.T) {
	for kind, want := range map[protocol.Kind]int{protocol.Acquire: 64, protocol.Release: 64, protocol.Extend: 256} {
		var q queue
		for range 1000 {
			q.push(&task{op: protocol.Op{Kind: kind}})
		}
		var b batch
		if b.take(&q, maxBatch); len(b.tasks) != want {
			t.Errorf("kind %d: %d in a batch, want %d", kind, len(b.tasks), want)
		}
	}
}

// Whatever there is most of, nothing else waits for ever.
func TestEveryCallCarriesSomeOfAllKinds(t *testing.T) {
	var p peer
	p.ready = true
	kinds := []protocol.Kind{protocol.Extend, protocol.Wait, protocol.Release, protocol.Acquire}
	for range 1000 {
		for _, kind := range kinds {
			x := &task{op: protocol.Op{Kind: kind, Place: protocol.Place{Ticket: 1}}}
			p.queueOf(x).push(x)
		}
	}
	count := map[protocol.Kind]int{}
	for _, x := range p.takeBatch() {
		count[x.op.Kind]++
	}
	for _, kind := range kinds {
		if count[kind] < 8 {
			t.Errorf("kind %d: %d in a call, of %v", kind, count[kind], count)
		}
	}
}
