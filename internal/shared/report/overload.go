package report

import (
	"time"

	"example.com/redlock/backend"
)

// sameOverloadWithin is how soon an overload must come back in order not to be logged again. Just above
// the capacity of a lock, it comes and goes every few seconds.
const sameOverloadWithin = time.Minute

type endedOverload struct {
	name string
	at   time.Time
}

// OverloadBegan tells the Logger and the Observer that the lock name is overloaded. It never blocks.
func (r *Reporter) OverloadBegan(name string) {
	r.mu.Lock()
	last := r.lastOverload
	r.mu.Unlock()
	if name != last.name || time.Since(last.at) >= sameOverloadWithin {
		r.Logger.Warn("redlock: callers keep running out of time on a busy lock, so those with the most time left go first", "name", name)
	}
	if r.observer != nil {
		r.events.putAlways(backend.Event{Kind: backend.EventOverloadBegan, Name: name})
	}
}

// OverloadEnded tells the Observer that the overload of the lock name has ended after d. It never blocks.
func (r *Reporter) OverloadEnded(name string, d time.Duration) {
	r.mu.Lock()
	r.lastOverload = endedOverload{name, time.Now()}
	r.mu.Unlock()
	if r.observer != nil {
		r.events.putAlways(backend.Event{Kind: backend.EventOverloadEnded, Name: name, Took: d})
	}
}
