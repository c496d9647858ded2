package once

import (
	"context"
	"slices"
)

// awaited has, for each lock under which a flight calls Get, the locks that these calls wait for. A context shows
// only the loads that have started each other, but two requests can enter a cycle at different names.
var awaited map[lock][]lock

type flightKey struct{}

// withFlight marks ctx as belonging to the flight for l.
func withFlight(ctx context.Context, l lock) context.Context {
	return context.WithValue(ctx, flightKey{}, l)
}

// noteWait records until stop is called that the flight of ctx, if any, waits for wanted. It records nothing if
// that would close a cycle.
func noteWait(ctx context.Context, wanted lock) (stop func(), isCycle bool) {
	held, ok := ctx.Value(flightKey{}).(lock)
	if !ok || !held.locker.Holds(ctx, held.name) { // the context may have outlived its flight
		return func() {}, false
	}
	mu.Lock()
	defer mu.Unlock()
	if waitsForLocked(wanted, held, map[lock]bool{}) {
		return nil, true
	}
	if awaited == nil {
		awaited = make(map[lock][]lock)
	}
	awaited[held] = append(awaited[held], wanted)
	return func() { forgetWait(held, wanted) }, false
}

// waitsForLocked reports whether the flight for from waits for to, directly or through other flights.
func waitsForLocked(from, to lock, seen map[lock]bool) bool {
	if seen[from] {
		return false
	}
	seen[from] = true
	return slices.ContainsFunc(awaited[from], func(next lock) bool { return next == to || waitsForLocked(next, to, seen) })
}

func forgetWait(held, wanted lock) {
	mu.Lock()
	defer mu.Unlock()
	i := slices.Index(awaited[held], wanted)
	if awaited[held] = slices.Delete(awaited[held], i, i+1); len(awaited[held]) == 0 {
		delete(awaited, held)
	}
	if len(awaited) == 0 {
		awaited = nil // a map does not shrink
	}
}
