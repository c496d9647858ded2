package once

import (
	"context"
	"fmt"
	"slices"

	"example.com/redlock"
)

// dependency is a call of Get that a flight has made, and that is still waiting.
type dependency struct {
	from   *group
	wanted lock
}

// awaited maps the lock of each flight to that flight's dependencies. Contexts alone cannot reveal every cycle, because
// a context shows only the loads that started each other, and two requests can enter a cycle at different locks.
var awaited map[lock][]dependency

// flightKey is the context key of the *flight that a context belongs to.
type flightKey struct{}

// noteWait records that the flight of ctx, if any, waits for wanted, until stop is called. It records nothing if
// that wait would create a cycle.
func noteWait(ctx context.Context, wanted lock) (stop func(), isCycle bool) {
	f, ok := ctx.Value(flightKey{}).(*flight)
	if !ok {
		return func() {}, false
	}
	mu.Lock()
	defer mu.Unlock()
	d, held := dependency{f.group, wanted}, f.group.key.lock
	if d.blocksLocked(held, map[lock]bool{}) {
		return nil, true
	}
	if awaited == nil {
		awaited = make(map[lock][]dependency)
	}
	awaited[held] = append(awaited[held], d)
	return d.forget, false
}

// blocksLocked reports whether d makes its flight wait for l, directly or through other flights.
func (d dependency) blocksLocked(l lock, seen map[lock]bool) bool {
	if d.from.leader == nil || seen[d.wanted] { // a call in the background may outlive its flight
		return false
	}
	seen[d.wanted] = true
	return d.wanted == l || slices.ContainsFunc(awaited[d.wanted], func(next dependency) bool { return next.blocksLocked(l, seen) })
}

func (d dependency) forget() {
	mu.Lock()
	defer mu.Unlock()
	held := d.from.key.lock
	i := slices.Index(awaited[held], d)
	if awaited[held] = slices.Delete(awaited[held], i, i+1); len(awaited[held]) == 0 {
		delete(awaited, held)
	}
	if len(awaited) == 0 {
		awaited = nil // a map does not shrink
	}
}

// cycleError is the ErrNested of a call for this name, whose context holds another lock of the cycle.
type cycleError string

func (name cycleError) Error() string {
	return fmt.Sprintf("redlock: load %q: that load is waiting for this one, so neither could finish", string(name))
}

func (cycleError) Unwrap() error { return redlock.ErrNested }
