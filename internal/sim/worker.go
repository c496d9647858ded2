package sim

import (
	"time"

	"example.com/redlock/fence"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// worker is one task of a process: it takes a name, works on what the name
// guards, and gives the name back, in one of several ways.
type worker struct {
	*client
	req     request
	tries   int
	limit   core.Instant // of its patience
	attempt *attempt
	// lines: it waits in line, but not before polls, because it could not.
	lines bool
	polls core.Instant
	// claiming marks a worker of the second phase; claims are the names that it
	// has yet to get.
	claims   []claim
	claiming bool
}

// claim is a name that a client is to have once all is well; or once it is settled, too.
type claim struct {
	name    int
	settled bool
}

// think is what follows a lease, or the failure to get one.
func (k *worker) think() {
	if k.brief() {
		k.quit()
	} else {
		k.rest()
	}
}

// rest lets some time go by before the worker wants a name.
func (k *worker) rest() {
	switch {
	case k.claiming:
		k.claim()
	case !k.calm:
		k.after(k.upTo(k.cfg.MinTTL/2), k.want)
	}
}

const (
	// briefLife is how long a process that lives for one lease only tries to get
	// it, and quitLimit how long its last words may take.
	briefLife = time.Second
	quitLimit = 250 * time.Millisecond
)

// quit ends the process in good order: it claims the time that it has seen of
// quarantines. Another, with the same wishes, takes its place.
func (k *worker) quit() {
	c := k.client
	for _, p := range c.peers {
		if p.quarantine != nil {
			c.counts.add("client: quit while a node was in quarantine")
			p.watch()
		}
	}
	c.after(quitLimit, func() {
		if c.calm && !k.claiming {
			return
		}
		c.exit()
		next := &worker{client: c, claiming: k.claiming, claims: k.claims}
		c.after(c.upTo(c.cfg.MinTTL/10), next.rest)
	})
}

// claim makes a worker of the second phase want the next of its names, until
// it has had all.
func (k *worker) claim() {
	if len(k.claims) == 0 {
		k.satisfied()
		return
	}
	if k.claims[0].settled && k.now < k.settled {
		k.after(k.settled.Sub(k.now)+k.upTo(lineTimes.Beat), k.claim)
		return
	}
	k.tries, k.limit = 0, k.end
	if k.brief() {
		k.limit = k.now.Add(briefLife)
	}
	k.req = request{name: k.claims[0].name, mode: k.mode(), ttl: k.cfg.MaxTTL, minValidity: k.cfg.MaxTTL / 2}
	k.lines, k.polls = k.chance(k.cfg.Line), 0
	k.try()
}

func (k *worker) want() {
	if k.calm {
		return
	}
	span := (k.cfg.MaxTTL - k.cfg.MinTTL).Milliseconds() + 1
	ttl := k.cfg.MinTTL + time.Duration(k.rnd.Int64N(span))*time.Millisecond
	k.req = request{
		name: k.rnd.IntN(k.cfg.Names), mode: k.mode(), ttl: ttl,
		minValidity: pick(k.rnd, ttl/2, ttl/2, ttl/8, 0), noRenew: k.rnd.IntN(3) == 0,
	}
	k.tries, k.limit = 0, k.now.Add(k.upTo(2*k.cfg.MaxTTL))
	k.lines, k.polls = k.chance(k.cfg.Line), 0
	k.try()
}

// mode draws how to hold a name.
func (k *worker) mode() protocol.Mode {
	if k.chance(k.cfg.Readers) {
		return protocol.Shared
	}
	return protocol.Exclusive
}

func (k *worker) chance(p float64) bool { return k.rnd.Float64() < p }

// try makes one attempt, or stands in line at once where others of the process do.
func (k *worker) try() {
	if k.lines && k.now >= k.polls && k.crowded(k.req.name) {
		k.counts.add("line: crowded")
		k.stand()
		return
	}
	a := k.acquire(k.req, k.decided)
	k.begin(a)
	k.after(k.limit.Sub(k.now), a.giveUp)
}

func (k *worker) begin(a *attempt) {
	k.attempt = a
	a.lost = k.lost
}

// decided is told how the round ended.
func (k *worker) decided(won bool) {
	if won {
		// The attempt is known only once it has been begun.
		k.after(0, k.hold)
		return
	}
	if k.now >= k.limit || k.calm && !k.claiming {
		k.think()
		return
	}
	if k.lines && k.now >= k.polls && !k.attempt.hopeless && k.attempt.answered() {
		k.stand()
		return
	}
	held, remaining := k.attempt.heldBy()
	k.counts.either(held, "backoff: held", "backoff: split")
	pause := core.Backoff(k.tries, k.now.Sub(k.attempt.begun), held || k.attempt.hopeless, remaining, k.rnd.Uint64())
	k.tries++
	k.after(pause, k.try)
}

// stand waits in line.
func (k *worker) stand() {
	a := k.standInLine(k.req, k.stood)
	k.begin(a)
	k.after(k.limit.Sub(k.now), a.giveUp)
}

// stood is told how the wait in line ended.
func (k *worker) stood(won bool) {
	switch {
	case won:
		k.after(0, k.lengthen)
	case k.now >= k.limit || k.calm && !k.claiming:
		k.think()
	default:
		k.polls = k.now.Add(lineTimes.Reach)
		k.after(0, k.try)
	}
}

// lengthen waits for the extension of a lease that was handed over, if the worker wants
// more than there is left of it.
func (k *worker) lengthen() {
	a := k.attempt
	enough := func() bool { return a.holding.Until().Sub(k.now) >= k.req.minValidity }
	switch {
	case a.phase != holding: // lost has been told
	case enough():
		k.hold()
	default:
		k.counts.add("line: won for too short")
		a.extend(func() {
			if enough() {
				k.hold()
				return
			}
			k.counts.add("line: not extended in time")
			a.release(func() { k.after(0, k.try) })
		})
	}
}

// lost is told that the lease ended by itself.
func (k *worker) lost() {
	a := k.attempt
	if k.rnd.IntN(2) == 0 {
		a.release(func() {}) // for the others' sake
	}
	k.after(0, k.think)
}

// hold works under the lease for a while.
func (k *worker) hold() {
	a := k.attempt
	k.work(a)
	wanted := k.upTo(k.cfg.Hold)
	if k.claiming {
		wanted = k.upTo(k.cfg.MinTTL / 10)
		if k.claims[0].settled { // for longer, so that others come meanwhile
			wanted = k.upTo(lineTimes.Beat / 2)
		}
		k.claims = k.claims[1:]
	}
	k.after(wanted, func() {
		if a.phase == holding {
			k.leave(a)
		}
	})
}

// leave gives the lease up in one of the ways there are.
func (k *worker) leave(a *attempt) {
	switch way := k.rnd.IntN(10); {
	case k.claiming || way < 7:
		a.release(k.think)
	case way < 9 && !k.calm:
		to := k.clients[k.rnd.IntN(len(k.clients))]
		a.move(func(h handle) {
			k.queue.after(k.latency, func() { to.do(to.life, func() { to.resumeLease(h) }) })
			k.think()
		})
	default:
		a.req.noRenew = true // and the TTL does the rest
	}
}

// resumeLease has a new worker go on with a lease that was moved here.
func (c *client) resumeLease(h handle) {
	k := &worker{client: c}
	ttl := c.cfg.MaxTTL
	k.req = request{name: h.name, mode: h.mode, ttl: ttl, minValidity: ttl / 2}
	k.limit = c.now // one try
	k.begin(c.takeOver(h, k.req, func(won bool) {
		c.counts.either(won, "resume: won", "resume: lost")
		if won {
			k.after(0, k.hold)
		}
	}))
}

// work opens the gate, reads, and writes, or reads once more what nobody may have
// changed meanwhile. Half of the workers do not look
// whether they still hold the name by then: that is what the gate is for.
func (k *worker) work(a *attempt) {
	r := k.registers[a.req.name]
	claim := fence.Claim{Token: fence.Token(a.token), Shared: a.req.mode == protocol.Shared}
	careless := k.rnd.IntN(2) == 0
	k.after(k.upTo(k.cfg.Hold/4), func() {
		seen, ok := r.open(claim)
		loose := r.loose
		if !ok {
			k.counts.add("gate: refused to open")
			return
		}
		k.after(k.upTo(k.cfg.Hold), func() {
			if a.phase != holding && !careless {
				return
			}
			if claim.Shared {
				k.counts.either(r.readAgain(claim, seen), "gate: admitted a reader", "gate: refused a reader")
				return
			}
			r.writeLoose(loose + 1)
			k.counts.either(r.write(claim, seen+1), "gate: accepted a write", "gate: refused a write")
		})
	})
}
