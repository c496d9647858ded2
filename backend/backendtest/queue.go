package backendtest

import (
	"context"
	"fmt"

	"example.com/redlock/backend"
)

// line is the callers that wait for the fixture's name, in the order of their arrival.
type line struct {
	*fixture
	clients []backend.Backend
	waiters []*waiter
}

func (f *fixture) line() *line {
	f.Helper()
	f.need("Harness.Entries", f.harness.Entries != nil)
	return &line{fixture: f, clients: []backend.Backend{f.client(), f.client()}}
}

// join adds a caller for each mode, and waits until it has its place. The clients take turns.
func (l *line) join(ctx context.Context, modes ...backend.Mode) {
	l.Helper()
	for _, mode := range modes {
		place, r := len(l.waiters), l.request(l.lasting())
		r.Mode = mode
		r.Owner = fmt.Sprint("waiter ", place)
		b := l.clients[place%len(l.clients)]
		if place > 0 {
			// A store may order callers of different clients either way if they come within a round
			// trip. So this client makes one after the last caller has got its place.
			l.wantHeld(b)
		}
		l.waiters = append(l.waiters, l.wait(ctx, b, r))
		l.eventually("Inspect has "+r.Owner+" at the end of the line", func() bool {
			l.wantWaiting()
			seen := l.mustInspect(b).Line
			return len(seen) == place+1 && seen[place].Owner == r.Owner && seen[place].Mode == mode
		})
	}
}

func (l *line) wantWaiting() {
	l.Helper()
	for _, w := range l.waiters {
		select {
		case <-w.done:
			l.Fatalf("Acquire returned before its turn, with error %v", w.outcome.err)
		default:
		}
	}
}

// serve releases first, and demands that the waiters hold the name in groups of the given sizes.
func (l *line) serve(first *holder, groups ...int) {
	l.Helper()
	inside := []*holder{first}
	for _, size := range append(groups, 0) {
		for _, h := range inside {
			l.wantHeld(l.clients[0]) // also gives a waiter the time to come in wrongly
			l.wantWaiting()
			l.mustRelease(h)
		}
		before := inside
		inside = nil
		for _, w := range l.waiters[:size] {
			next := w.holder(l.fixture)
			for _, h := range before {
				l.wantOrder(h, next)
			}
			inside = append(inside, next)
		}
		l.waiters = l.waiters[size:]
	}
	l.wantNoEntries()
}

const writer, reader = backend.Exclusive, backend.Shared

func lineOrder(f *fixture) {
	l := f.line()
	h := f.must(l.clients[0], f.try())
	l.join(f.Context(), writer, writer, writer, writer, writer)
	if f.harness.Entries(f.T, f.name) == 0 {
		f.Error("Harness.Entries sees neither the lease nor the line")
	}
	l.serve(h, 1, 1, 1, 1, 1)
}

// lineClosesUp has the first waiter leave. The next must not take that for its turn.
func lineClosesUp(f *fixture) {
	l := f.line()
	h := f.must(l.clients[0], f.try())
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	l.join(ctx, writer)
	l.join(f.Context(), writer, writer)
	cancel()
	f.wantErr("Acquire, cancelled in line", l.waiters[0].result(f).err, context.Canceled)
	l.waiters = l.waiters[1:]
	l.serve(h, 1, 1)
}

func readersAndWritersInLine(f *fixture) {
	l := f.line()
	h := f.mustShare(l.clients[0])
	l.join(f.Context(), writer, reader, reader, writer, reader)
	l.serve(h, 1, 2, 1, 1)
}

// resumeBeforeALine is for stores that draw a token on arrival: the waiters came before the Resume.
func resumeBeforeALine(f *fixture) {
	l := f.line()
	handle := f.mustHandle(f.must(l.clients[0], f.try()))
	l.join(f.Context(), writer, writer)
	resumed, err := f.resume(l.clients[1], handle)
	if err != nil {
		f.Fatalf("Resume: %v", err)
	}
	l.serve(resumed, 1, 1)
}
