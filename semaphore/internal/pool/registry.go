package pool

import (
	"maps"
	"sync"
	"time"
)

// An unused Pool is kept for between keptFor and twice that time. A semaphore that is used less
// often can afford a peek for each call.
const keptFor = time.Second

// Key identifies a Pool, so that callers share it even if each has a Semaphore of its own.
type Key struct {
	// Locker is a pointer.
	Locker any
	Name   string
	N      int
}

// registry has the pools of one Locker. They share a timer, because thousands of timers would start as many
// goroutines. Each Locker has its own, because a timer cannot be shared between testing/synctest bubbles.
type registry struct {
	entries map[Key]*entry
	// sweepPlanned is set while a sweep is scheduled.
	sweepPlanned bool
}

type entry struct {
	pool     *Pool
	users    int
	lastUsed time.Time
}

var (
	registryMu sync.Mutex // guards registries, and each registry and entry
	registries = make(map[any]*registry)
)

// Use returns the Pool for key, and keeps it at least until done is called. It calls create if there is none.
func Use(key Key, create func() *Pool) (_ *Pool, done func()) {
	registryMu.Lock()
	defer registryMu.Unlock()
	r := registries[key.Locker]
	if r == nil {
		r = &registry{entries: make(map[Key]*entry)}
		registries[key.Locker] = r
	}
	e := r.entries[key]
	if e == nil {
		e = &entry{pool: create()}
		r.entries[key] = e
	}
	e.users++
	return e.pool, func() {
		registryMu.Lock()
		defer registryMu.Unlock()
		e.users--
		e.lastUsed = time.Now()
		r.planSweep(key.Locker)
	}
}

// planSweep schedules a sweep, unless one is already scheduled. registryMu is held.
func (r *registry) planSweep(locker any) {
	if !r.sweepPlanned {
		r.sweepPlanned = true
		time.AfterFunc(keptFor, func() { r.sweep(locker) })
	}
}

// sweep forgets the unused pools, and the registry itself if none is left.
func (r *registry) sweep(locker any) {
	registryMu.Lock()
	defer registryMu.Unlock()
	r.sweepPlanned = false
	before := len(r.entries)
	for key, e := range r.entries {
		switch {
		case e.users > 0:
		case time.Since(e.lastUsed) >= keptFor:
			delete(r.entries, key)
		default:
			r.planSweep(locker)
		}
	}
	if len(r.entries) == 0 {
		delete(registries, locker)
	} else if len(r.entries) < before { // a map never shrinks by itself
		r.entries = maps.Collect(maps.All(r.entries))
	}
}
