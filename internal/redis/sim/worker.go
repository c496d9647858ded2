package sim

import (
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// worker is one task of a process. It repeatedly acquires a lock, accesses the lock's register, and ends
// the lease in one of several ways.
type worker struct {
	*process
	// resumeOnly marks a worker that resumes one lease from a handle and then stops.
	resumeOnly bool
	// directed marks a worker that does only what a test tells it to.
	directed bool
	// secondPhase marks a worker that runs after the heal. goals lists the locks that it still has to acquire.
	secondPhase bool
	goals       []goal
}

// goal is a lock that a client must acquire in the second phase. With afterSettling, the client waits
// until simulation.settledAt first.
type goal struct {
	name          int
	afterSettling bool
}

// startWorkers starts the process's workers. A short-lived process has only one.
func (p *process) startWorkers() {
	for i := range p.cfg.Workers {
		if i == 0 || !p.shortLived() {
			(&worker{process: p}).scheduleAcquire()
		}
	}
}

// next decides what the worker does after a lease has ended or an acquire has failed.
func (w *worker) next() {
	switch {
	case w.resumeOnly, w.directed:
	case w.shortLived() && w.healed == w.secondPhase:
		w.quit()
	default:
		w.scheduleAcquire()
	}
}

// scheduleAcquire schedules the worker's next acquire after a random delay.
func (w *worker) scheduleAcquire() {
	switch {
	case w.secondPhase:
		w.after(w.upTo(minTimeout), w.acquireNextGoal)
	case !w.healed && w.cfg.Reclaims: // competitors must try often to hit the moment after a data loss
		w.after(w.upTo(time.Second), w.acquireRandom)
	case !w.healed:
		w.after(w.upTo(w.cfg.MinTTL/2), w.acquireRandom)
	}
}

const (
	// shortLivedWait is how long a short-lived process tries to acquire a lock, and quitTimeout is how
	// long its final reports may take.
	shortLivedWait = 2500 * time.Millisecond
	quitTimeout    = 250 * time.Millisecond
)

// quit shuts the process down cleanly, which includes reporting the quarantine time that it has observed.
// A new process with the same goals replaces it.
func (w *worker) quit() {
	for _, p := range w.peers {
		if p.quarantine != nil {
			w.counts.add("client: quit while a node was in quarantine")
			p.watch()
		}
	}
	w.after(quitTimeout, func() {
		if w.healed == w.secondPhase {
			(&worker{process: w.replace(), secondPhase: w.secondPhase, goals: w.goals}).scheduleAcquire()
		}
	})
}

// acquireNextGoal starts to acquire the worker's next goal, or marks the client as finished if none is left.
func (w *worker) acquireNextGoal() {
	switch {
	case len(w.goals) == 0:
		w.unfinished--
	case w.goals[0].afterSettling && w.now < w.settledAt:
		w.after(w.settledAt.Sub(w.now)+w.upTo(time.Second/2), w.acquireNextGoal)
	case w.shortLived():
		w.startCaller(w.goals[0].name, w.request(w.cfg.MaxTTL), w.now.Add(shortLivedWait))
	default:
		w.startCaller(w.goals[0].name, w.request(w.cfg.MaxTTL), w.progressDeadline)
	}
}

func (w *worker) acquireRandom() {
	if w.healed {
		return
	}
	ttl := (w.cfg.MinTTL + w.upTo(w.cfg.MaxTTL-w.cfg.MinTTL)).Truncate(time.Millisecond)
	if w.cfg.bestEffort(w.index) && w.chance(0.1) {
		ttl = w.cfg.longestTTL()
	}
	r := w.request(ttl)
	r.MinValidity, r.NoRenew, r.NoWait = pick(w.rnd, ttl/2, ttl/2, ttl/8, 1), w.chance(0.3), w.chance(0.1)
	maxWait := 2 * w.cfg.MaxTTL
	if w.chance(0.1) { // cancel during the first round
		maxWait = 6 * w.cfg.Latency
	}
	w.startCaller(w.rnd.IntN(w.cfg.Names), r, w.now.Add(w.upTo(maxWait)))
}

// request returns a request with a random mode and a random way of waiting.
func (w *worker) request(ttl time.Duration) client.Request {
	r := client.Request{TTL: ttl, MinValidity: ttl / 2, Watched: w.chance(0.2)}
	if w.chance(w.cfg.Readers) {
		r.Mode = protocol.Shared
	}
	if !w.chance(w.cfg.Queued) {
		r.MaxAttempts = 100 // a caller that bounds its rounds stays out of the queue
	}
	return r
}

// useLease accesses the register, and ends the lease after a random time.
func (k *caller) useLease() {
	k.accessRegister()
	holdTime := k.upTo(k.cfg.MaxHold)
	switch {
	case k.secondPhase:
		holdTime = k.upTo(k.cfg.MinTTL / 10)
		if k.goals[0].afterSettling { // hold it longer, so that other clients queue up
			holdTime = k.upTo(time.Second / 2)
		}
		k.goals = k.goals[1:]
	case k.healed, k.chance(0.1): // end the lease before all nodes have answered
		holdTime = 0
	}
	k.after(holdTime, func() {
		if k.chance(0.2) {
			k.sendEvent(client.EventExtend)
		}
		k.after(k.upTo(k.cfg.Latency), k.endLease)
	})
}

// endLease randomly releases the lease, moves it to a handle, or stops renewing it.
func (k *caller) endLease() {
	switch way := k.rnd.IntN(10); {
	case k.finished:
	case k.healed || way < 7:
		k.release()
	case way < 9 && !k.cfg.Reclaims: // no process restores a lease that is between two owners
		k.sendEvent(client.EventMove)
	default:
		k.sendEvent(client.EventStopRenewal) // the lease then expires
	}
}

// resumeElsewhere makes a random process resume a lease that was moved to a handle. Sometimes two try.
func (k *caller) resumeElsewhere() {
	for range pick(k.rnd, 1, 1, 1, 2) {
		next := &worker{process: pick(k.rnd, k.clients...).running, resumeOnly: true}
		ttl := pick(k.rnd, k.cfg.MinTTL, k.cfg.MaxTTL)
		next.after(k.upTo(4*k.cfg.Latency), func() {
			next.startCaller(k.lock, client.Request{
				HandleID: k.attempt.ID(), Mode: k.attempt.Request().Mode, TTL: ttl, MinValidity: ttl / 2,
			}, k.now.Add(pick(k.rnd, k.upTo(ttl), time.Hour, time.Hour))) // with an hour's limit, the attempt must end by itself
		})
	}
}

// accessRegister opens the gate and reads the register. Later a writer increments the value, and a reader
// checks that it is unchanged. Half of the callers do not check first whether they still hold the lock,
// because that is the case that the gate exists for.
func (k *caller) accessRegister() {
	r := k.registers[k.lock]
	claim := fence.Claim{Token: fence.Token(k.hold.Token), Shared: k.shared()}
	careless := k.rnd.IntN(2) == 0
	k.after(k.upTo(k.cfg.MaxHold/4), func() {
		seen, ok := r.open(claim)
		ungated := r.ungatedValue
		if !ok {
			k.counts.add("gate: refused to open")
			return
		}
		k.after(k.upTo(k.cfg.MaxHold), func() {
			if !k.holds() && !careless {
				return
			}
			if claim.Shared {
				k.counts.addEither(r.readAgain(claim, seen), "gate: admitted a reader", "gate: refused a reader")
				return
			}
			r.writeUngated(ungated + 1)
			k.counts.addEither(r.write(claim, seen+1), "gate: accepted a write", "gate: refused a write")
		})
	})
}
