package client

import (
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// renew begins a renewal, unless one is under way. Every node is asked, because one that was
// silent may have the lease, too.
func (a *Attempt) renew(now Instant) {
	if a.phase != phaseHolding || a.renewing {
		return
	}
	a.beginTurn(now)
	a.renewing = true
	for i := range a.nodes {
		a.ask(i, protocol.Extend)
	}
}

func (a *Attempt) stopRenewal() {
	a.req.NoRenew = true
	if a.lasts() {
		a.timerAt = 0
	}
}

// renewed takes in the outcome of an extension or a join. An answer to an earlier renewal is
// true of its node all the same, unless a newer one has overtaken it.
func (a *Attempt) renewed(now Instant, l *nodeState, ev *Event) {
	current := ev.Msg.Seq == a.seq
	if !a.lasts() || ev.Kind == EventFailed && !current {
		return
	}
	part := statusFailed
	if ev.Kind == EventFailed {
		l.note(now, ev)
	} else if ev.Sent >= l.newestSent {
		l.newestSent = ev.Sent
		l.note(now, ev)
		part = a.learn(now, l, ev)
	}
	if a.phase == phaseHolding && current {
		l.status = part
		a.decideRenewal(now)
	}
}

// learn takes in what the answer to an extension or a join says of the lease.
func (a *Attempt) learn(now Instant, l *nodeState, ev *Event) nodeStatus {
	ans := ev.Answer
	ours := ans.Holder == a.id || a.req.Mode == protocol.Shared && ans.Holder == protocol.SharedHolder
	switch {
	case ans.Code == protocol.Done:
		l.key = keyPossible
		a.ack(l, ev)
		a.prolong()
		if l.validUntil <= now {
			return statusFailed
		}
		return statusOK
	case ans.Code == protocol.Broken && ours:
		a.noteBroken(l)
		return statusFailed
	case ev.Msg.Kind == protocol.Join:
		return statusFailed
	}
	if l.owed(now) {
		a.effects = append(a.effects, Effect{EffectVanished, ev.Msg})
	}
	if l.keepsRivalsOut(ev) {
		l.earliestExpiry = 0
		return statusFailed
	}
	a.tampered = a.tampered || now < l.validUntil
	a.vanish(now, l)
	if ans.Code == protocol.Barred {
		a.noteBroken(l)
	}
	if ans.Code == protocol.Absent || ours {
		return statusMissing
	}
	return statusFailed
}

// noteBroken takes in that a node will never extend the lease again.
func (a *Attempt) noteBroken(l *nodeState) {
	l.broken, a.tampered = true, true
	if a.lasts() && a.count(func(l *nodeState) bool { return l.broken }) > a.cfg.spare() {
		a.lose(EndingBroken)
	}
}

// keepsRivalsOut reports whether a node that lacks the lease still stands by what it granted. A
// quarantine outlasts all that was granted before the restart, but not what was extended since.
func (l *nodeState) keepsRivalsOut(ev *Event) bool {
	code := ev.Answer.Code
	return ev.Restart != "" && ev.Restart != l.restart && (code == protocol.Absent || code == protocol.Held || code == protocol.Broken)
}

// decideRenewal moves a renewal on. It is won when a quorum has extended or joined before the old
// validity ended: then the old quorum and the new one were held at once, and nobody was in between.
func (a *Attempt) decideRenewal(now Instant) {
	extended := a.parts(statusOK)
	if a.renewing && extended >= a.cfg.Quorum {
		a.renewing, a.tampered = false, false
		a.planRenewal()
		a.tell(EffectExtended)
	}
	// A break by an earlier version bars no join. So without a quorum the holder first hears all
	// nodes, and looks for signs of one itself.
	if extended >= a.cfg.Quorum || extended > 0 && a.parts(statusPending) == 0 && !a.tampered {
		a.join()
	}
	// After a sign of a break the other answers may show that the lease is lost, and not just short of votes.
	mayBeLost := a.tampered && a.parts(statusPending) > 0
	if a.renewing && !a.mayRenew() && !mayBeLost {
		a.renewing = false
		if !a.req.NoRenew {
			a.timerAt = now.Add(renewAgain(a.validUntil.Sub(now), a.dice()))
		}
		a.tell(EffectNotExtended)
	}
}

// mayRenew reports whether the renewal under way can still reach a quorum.
func (a *Attempt) mayRenew() bool {
	possible := a.parts(statusOK) + a.parts(statusPending)
	if possible > 0 && !a.tampered {
		possible += a.parts(statusMissing)
	}
	return possible >= a.cfg.Quorum
}

// join asks the nodes that miss the lease to store it. So any quorum will do to keep it.
func (a *Attempt) join() {
	for i := range a.nodes {
		if l := &a.nodes[i]; l.status == statusMissing {
			l.status = statusPending
			a.ask(i, protocol.Join)
		}
	}
}

// joinIfRefused spreads a lease that is moved out. A handle is never renewed, and its next owner
// cannot have nodes join: it does not know whether the lease is still valid.
func (a *Attempt) joinIfRefused(node int) {
	l := &a.nodes[node]
	if l.Response == ResponseNo && !l.held && !a.tampered {
		a.ask(node, protocol.Join)
	}
}

// planRenewal has the next renewal begin a third of the TTL after the last, which leaves time
// for two more. Up to a tenth is taken off, so that leases taken together do not stay in step.
// Renewals begin on a grid, so that those of many leases share a write.
func (a *Attempt) planRenewal() {
	if a.req.NoRenew {
		return
	}
	every := a.req.TTL / 3
	grid := every / 100
	a.timerAt = a.startedAt.Add(every - jitter(every/10-grid, a.dice()))
	a.timerAt -= a.timerAt % Instant(grid)
	a.timerAt = min(a.timerAt, a.startedAt.Add(a.validUntil.Sub(a.startedAt)/2)) // a frame may have been granted less than the TTL
}

// renewAgain is how long after a failed renewal the next one begins, with left
// of the validity remaining: sooner and sooner, as often as the time allows.
func renewAgain(left time.Duration, rnd uint64) time.Duration {
	pause := min(left/8, time.Second)
	return max(pause-jitter(pause/4, rnd), time.Millisecond)
}
