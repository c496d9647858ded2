package backendtest

import (
	"context"
	"fmt"

	"example.com/redlock/backend"
)

// queue holds the callers that wait for the fixture's name, in the order of their arrival.
type queue struct {
	*fixture
	clients []Backend
	waiters []*waiter
}

func (f *fixture) queue() *queue {
	f.Helper()
	f.need("Harness.Entries", f.harness.Entries != nil)
	return &queue{fixture: f, clients: []Backend{f.client(), f.client()}}
}

// join adds a caller for each mode, and waits until it has its place. The clients take turns.
func (q *queue) join(ctx context.Context, modes ...backend.Mode) {
	q.Helper()
	for _, mode := range modes {
		place, r := len(q.waiters), q.request(q.lasting())
		r.Mode = mode
		r.Owner = fmt.Sprint("waiter ", place)
		b := q.clients[place%len(q.clients)]
		if place > 0 {
			// A store may order callers of different clients either way if they come within a round
			// trip. So this client makes a round trip after the previous caller has got its place.
			q.wantHeld(b)
		}
		q.waiters = append(q.waiters, q.wait(ctx, b, r))
		q.eventually("Inspect has "+r.Owner+" at the end of the queue", func() bool {
			q.wantWaiting()
			seen := q.mustInspect(b).Line
			return len(seen) == place+1 && seen[place].Owner == r.Owner && seen[place].Mode == mode
		})
	}
}

func (q *queue) wantWaiting() {
	q.Helper()
	for _, w := range q.waiters {
		select {
		case <-w.done:
			q.Fatalf("Acquire returned before its turn, with error %v", w.outcome.err)
		default:
		}
	}
}

// serve releases first, and demands that the waiters hold the name in groups of the given sizes.
func (q *queue) serve(first *holder, groups ...int) {
	q.Helper()
	inside := []*holder{first}
	for _, size := range append(groups, 0) {
		for _, h := range inside {
			q.wantHeld(q.clients[0]) // also gives a faulty store time to admit a waiter
			q.wantWaiting()
			q.mustRelease(h)
		}
		before := inside
		inside = nil
		for _, w := range q.waiters[:size] {
			next := w.holder(q.fixture)
			for _, h := range before {
				q.wantOrder(h, next)
			}
			inside = append(inside, next)
		}
		q.waiters = q.waiters[size:]
	}
	q.wantNoEntries()
}

const writer, reader = backend.Exclusive, backend.Shared

func queueOrder(f *fixture) {
	q := f.queue()
	h := f.must(q.clients[0], f.try())
	q.join(f.Context(), writer, writer, writer, writer, writer)
	if f.harness.Entries(f.T, f.name) == 0 {
		f.Error("Harness.Entries sees neither the lease nor the queue")
	}
	q.serve(h, 1, 1, 1, 1, 1)
}

// queueClosesUp has the first waiter leave. The next waiter must not mistake that for its turn.
func queueClosesUp(f *fixture) {
	q := f.queue()
	h := f.must(q.clients[0], f.try())
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	q.join(ctx, writer)
	q.join(f.Context(), writer, writer)
	cancel()
	f.wantErr("Acquire, cancelled in the queue", q.waiters[0].result(f).err, context.Canceled)
	q.waiters = q.waiters[1:]
	q.serve(h, 1, 1)
}

func readersAndWritersInQueue(f *fixture) {
	q := f.queue()
	h := f.mustShare(q.clients[0])
	q.join(f.Context(), writer, reader, reader, writer, reader)
	q.serve(h, 1, 2, 1, 1)
}

// resumeBeforeAQueue is for stores that assign a token on arrival, because the waiters arrive before the Resume.
func resumeBeforeAQueue(f *fixture) {
	q := f.queue()
	handle := f.mustHandle(f.must(q.clients[0], f.try()))
	q.join(f.Context(), writer, writer)
	resumed, err := f.resume(q.clients[1], handle)
	if err != nil {
		f.Fatalf("Resume: %v", err)
	}
	q.serve(resumed, 1, 1)
}
