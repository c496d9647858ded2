package report

import (
	"slices"
	"time"

	"example.com/redlock/backend"
)

const (
	// An overload that recurs within sameOverloadWithin is not logged again. When the load is just above a
	// lock's capacity, overloads begin and end every few seconds.
	sameOverloadWithin = time.Minute
	// maxEndedOverloads limits how many locks are remembered for this purpose. With more locks than that,
	// the repeatFilter still summarizes the warnings.
	maxEndedOverloads = 64
)

type endedOverload struct {
	name string
	at   time.Time
}

// OverloadBegan tells the Logger and the Observer that the lock name is overloaded. It never blocks.
func (r *Reporter) OverloadBegan(name string) {
	r.mu.Lock()
	recurred := slices.ContainsFunc(r.endedOverloads, func(e endedOverload) bool {
		return e.name == name && time.Since(e.at) < sameOverloadWithin
	})
	r.mu.Unlock()
	if !recurred {
		r.Logger.Warn("redlock: callers keep running out of time on a busy lock, so those with the most time left go first", "name", name)
	}
	if r.observer != nil {
		r.events.putAlways(backend.Event{Kind: backend.EventOverloadBegan, Name: name})
	}
}

// OverloadEnded tells the Observer that the overload of the lock name has ended after d. It never blocks.
func (r *Reporter) OverloadEnded(name string, d time.Duration) {
	r.mu.Lock()
	ended := slices.DeleteFunc(r.endedOverloads, func(e endedOverload) bool { return e.name == name })
	if len(ended) == maxEndedOverloads {
		ended = slices.Delete(ended, 0, 1)
	}
	r.endedOverloads = append(ended, endedOverload{name, time.Now()})
	r.mu.Unlock()
	if r.observer != nil {
		r.events.putAlways(backend.Event{Kind: backend.EventOverloadEnded, Name: name, Took: d})
	}
}
