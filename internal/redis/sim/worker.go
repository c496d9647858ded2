package sim

import (
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// worker is one task of a process: it takes a name, works on what the name
// guards, and gives the name back, in one of several ways.
type worker struct {
	*process
	// heir marks a worker that ends with the lease that was passed on to it.
	heir bool
	// directed marks a worker that does only what a test tells it to.
	directed bool
	// secondPhase marks a worker of the second phase. goals are the names that it has yet to get.
	secondPhase bool
	goals       []goal
}

// goal is a name that a client is to have once all is well; or once it is settled, too.
type goal struct {
	name    int
	settled bool
}

// employ gives the process its workers.
func (p *process) employ() {
	for i := range p.cfg.Workers {
		if i == 0 || !p.brief() {
			(&worker{process: p}).rest()
		}
	}
}

// think is what follows a lease, or the failure to get one.
func (w *worker) think() {
	switch {
	case w.heir, w.directed:
	case w.brief() && w.calm == w.secondPhase:
		w.quit()
	default:
		w.rest()
	}
}

// rest lets some time go by before the worker wants a name.
func (w *worker) rest() {
	switch {
	case w.secondPhase:
		w.after(w.upTo(minTimeout), w.pursueGoal)
	case !w.calm && w.cfg.Reclaims: // rivals must be quick to meet the moment after a loss
		w.after(w.upTo(time.Second), w.want)
	case !w.calm:
		w.after(w.upTo(w.cfg.MinTTL/2), w.want)
	}
}

const (
	// briefPatience is how long a process that lives for one lease only tries to get it, and
	// quitLimit how long its last words may take.
	briefPatience = 2500 * time.Millisecond
	quitLimit     = 250 * time.Millisecond
)

// quit ends the process in good order: it reports the time that it has seen of
// quarantines. Another, with the same wishes, takes its place.
func (w *worker) quit() {
	for _, p := range w.peers {
		if p.quarantine != nil {
			w.counts.add("client: quit while a node was in quarantine")
			p.watch()
		}
	}
	w.after(quitLimit, func() {
		if w.calm == w.secondPhase {
			(&worker{process: w.replace(), secondPhase: w.secondPhase, goals: w.goals}).rest()
		}
	})
}

// pursueGoal makes a worker of the second phase want the next of its names, until it has had all.
func (w *worker) pursueGoal() {
	switch {
	case len(w.goals) == 0:
		w.missing--
	case w.goals[0].settled && w.now < w.settled:
		w.after(w.settled.Sub(w.now)+w.upTo(time.Second/2), w.pursueGoal)
	case w.brief():
		w.call(w.goals[0].name, w.request(w.cfg.MaxTTL), w.now.Add(briefPatience))
	default:
		w.call(w.goals[0].name, w.request(w.cfg.MaxTTL), w.end)
	}
}

func (w *worker) want() {
	if w.calm {
		return
	}
	ttl := (w.cfg.MinTTL + w.upTo(w.cfg.MaxTTL-w.cfg.MinTTL)).Truncate(time.Millisecond)
	if w.cfg.bestEffort(w.index) && w.chance(0.1) {
		ttl = w.cfg.longestTTL()
	}
	r := w.request(ttl)
	r.MinValidity, r.NoRenew, r.NoWait = pick(w.rnd, ttl/2, ttl/2, ttl/8, 1), w.chance(0.3), w.chance(0.1)
	patience := 2 * w.cfg.MaxTTL
	if w.chance(0.1) { // the first round is cancelled
		patience = 6 * w.cfg.Latency
	}
	w.call(w.rnd.IntN(w.cfg.Names), r, w.now.Add(w.upTo(patience)))
}

// request draws how to wait for a name, and how to hold it.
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

// use works under the lease for a while.
func (k *caller) use() {
	k.work()
	wanted := k.upTo(k.cfg.MaxHold)
	switch {
	case k.secondPhase:
		wanted = k.upTo(k.cfg.MinTTL / 10)
		if k.goals[0].settled { // for longer, so that others come meanwhile
			wanted = k.upTo(time.Second / 2)
		}
		k.goals = k.goals[1:]
	case k.calm, k.chance(0.1): // some nodes have not answered yet
		wanted = 0
	}
	k.after(wanted, func() {
		if k.chance(0.2) {
			k.ask(client.EventExtend)
		}
		k.after(k.upTo(k.cfg.Latency), k.leave)
	})
}

// leave gives the lease up in one of the ways there are.
func (k *caller) leave() {
	switch way := k.rnd.IntN(10); {
	case k.over:
	case k.calm || way < 7:
		k.release()
	case way < 9 && !k.cfg.Reclaims: // no process restores a lease that is between two owners
		k.ask(client.EventMove)
	default:
		k.ask(client.EventStopRenewal) // and the TTL does the rest
	}
}

// passOn has some process resume a lease that was moved out. Now and then two try.
func (k *caller) passOn() {
	for range pick(k.rnd, 1, 1, 1, 2) {
		heir := &worker{process: pick(k.rnd, k.clients...).running, heir: true}
		ttl := pick(k.rnd, k.cfg.MinTTL, k.cfg.MaxTTL)
		heir.after(k.upTo(4*k.cfg.Latency), func() {
			heir.call(k.lock, client.Request{
				HandleID: k.attempt.ID(), Mode: k.attempt.Request().Mode, TTL: ttl, MinValidity: ttl / 2,
			}, k.now.Add(pick(k.rnd, k.upTo(ttl), time.Hour, time.Hour))) // it has to end by itself
		})
	}
}

// work opens the gate, reads, and writes, or reads once more what no other client may have
// changed meanwhile. Half of the workers do not look
// whether they still hold the name by then: that is what the gate is for.
func (k *caller) work() {
	r := k.registers[k.lock]
	claim := fence.Claim{Token: fence.Token(k.hold.Token), Shared: k.shared()}
	careless := k.rnd.IntN(2) == 0
	k.after(k.upTo(k.cfg.MaxHold/4), func() {
		seen, ok := r.open(claim)
		loose := r.loose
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
			r.writeLoose(loose + 1)
			k.counts.addEither(r.write(claim, seen+1), "gate: accepted a write", "gate: refused a write")
		})
	})
}
