package sim

import (
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/client"
)

// runIdle checks the background reconnect. Connections end and nodes restart while no Locker is in use.
// The Lockers must notice that by themselves, so that the quarantine or the pause is over before their
// next call.
func runIdle(t *testing.T, seed uint64) *Counts {
	const (
		rounds = 4
		// recoveryTime covers the longest delay of a background hello, and a quarantine after it.
		recoveryTime = 3 * time.Minute
	)
	c := GenerateConfig(seed)
	if seed%2 == 0 {
		c.BestEffort = c.Clients
	}
	r := newLibraryRun(t, c, nil)
	r.declareNodes()
	r.expectProgress() // a Locker reconnects only once it has been asked for a lock
	for round := 0; round < rounds && !t.Failed(); round++ {
		for range 1 + r.intN(3) {
			advanceTime(maxLag + r.upTo(c.MaxTTL))
			r.disturbIdleLockers()
		}
		advanceTime(recoveryTime)
		r.expectConnected()
		r.expectImmediateGrants()
	}
	return r.finish()
}

// disturbIdleLockers ends the connections to one node or to all. It returns when they are reachable again.
func (r *libraryRun) disturbIdleLockers() {
	clients, nodes := Target{'c', -1}, Target{'n', -1}
	if r.chance(0.5) {
		nodes.Index = r.intN(r.Nodes)
	}
	restart := Fault{Verb: Restart, To: nodes, Forget: r.chance(0.5)}
	disturbances := [][]Fault{
		{{Verb: HangUp, From: clients, To: nodes}},
		{restart},
		{{Verb: Down, To: nodes}, restart, {Verb: Up, To: nodes}},
		{{Verb: Partition, From: clients, To: nodes}, restart, {Verb: Heal, From: clients, To: nodes}},
	}
	faults := disturbances[r.intN(len(disturbances))]
	r.count("idle: " + string(faults[0].Verb))
	for i, f := range faults {
		if i > 0 {
			advanceTime(r.upTo(20 * time.Second))
		}
		f.At = time.Since(r.began)
		r.mu.Lock()
		r.script = append(r.script, f) // the checks of lifts and of the history depend on the faults
		r.mu.Unlock()
		r.inject(f)
	}
}

// expectConnected checks that every Locker has a connection to every node. Without one it would miss the
// next restart.
func (r *libraryRun) expectConnected() {
	for i := range r.Clients {
		for node, w := range r.locker(i).wires {
			if !w.connection().isOpen() {
				r.violation("idle: c%d has not reconnected to n%d", i, node)
			}
		}
	}
}

// expectImmediateGrants checks that each Locker acquires a free lock without a quarantine or a pause.
func (r *libraryRun) expectImmediateGrants() {
	for i := range r.Clients {
		called := r.now()
		l, err := r.locker(i).Acquire(r.t.Context(), lockNames[0], &redlock.AcquireOptions{Wait: redlock.NoWait})
		if err != nil {
			r.violation("idle: the next call of c%d fails: %v", i, err)
			return
		}
		if took := r.now().Sub(called); took > client.LossPause/2 {
			r.violation("idle: the next call of c%d takes %v", i, took)
		}
		r.endHold(r.beginHold(&Hold{Client: i, Token: uint64(l.Token()), ByClock: l.TokenByClock(), Called: called}), l)
		if err := l.Release(r.t.Context()); err != nil {
			r.violation("idle: c%d cannot release: %v", i, err)
		}
		advanceTime(maxLag) // Release waits only for a quorum
	}
}
