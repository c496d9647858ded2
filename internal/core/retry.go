package core

import "time"

// minSplit is the least time that a caller spends on split votes, if it does not wait for holders.
const minSplit = 100 * time.Millisecond

// retry is what an attempt remembers of its lost rounds.
type retry struct {
	// tries is how many were lost outside the line.
	tries int
	// outage is since when no quorum has answered, or zero. split is since when, outages aside,
	// no quorum has named one holder.
	outage, split Instant
	// blocked tells that a quorum has said that others come first, and has answered ever since.
	blocked bool
	// late tells that the last round had its quorum too late.
	late bool
	// cleared tells that a round was repeated because of a line in which nobody waited.
	cleared bool
}

// Tries is how many rounds were lost outside the line.
func (a *Attempt) Tries() int { return a.tries }

// Blocked reports whether it is other callers that the attempt has waited for.
func (a *Attempt) Blocked() bool { return a.blocked }

// begin tries once, unless others of the process wait: then it would only be refused.
func (a *Attempt) begin(now Instant, crowded bool) {
	if crowded && a.mayStand(now) {
		a.stand(now)
	} else {
		a.getReady()
	}
}

func (a *Attempt) getReady() {
	a.phase = ready
	a.tell(Ready)
}

// judge decides what follows a lost round, once it is known why it was lost.
func (a *Attempt) judge(now Instant) {
	if !a.heardEnough() {
		return
	}
	v := a.Verdict()
	// A quorum that granted, and whose undo woke nobody, had only the places of dead processes.
	// Those are gone now, so the round does not count.
	if !a.cleared && v.Answered && a.count(func(l *lane) bool { return l.Said == Yes }) >= a.cfg.Quorum && !a.futile() && !a.mayStand(now) {
		a.cleared = true
		a.getReady()
		return
	}
	took := min(now.Sub(a.begun), a.cfg.ConnectWait/4) // a suspension of the machine is no outage
	a.remember(now.Add(-took), &v)
	a.tell(RoundLost)
	switch {
	case a.enough(now, &v):
		a.giveUp()
	case v.Answered && !v.Quarantined && a.mayStand(now):
		a.stand(now)
	default:
		a.pause(now, backoff(a.tries-1, took, v.Held || v.Quarantined, v.Remaining, a.dice()))
		a.tell(Waits)
	}
}

// remember takes in the verdict of a round that began at begun.
func (a *Attempt) remember(begun Instant, v *Verdict) {
	a.tries++
	a.blocked = v.Answered && (a.blocked || v.Held)
	if v.Answered && a.req.Former == "" {
		a.outage = 0
	} else {
		a.outage = earlier(a.outage, begun)
	}
	if v.Held || v.Quarantined {
		a.split = 0
	} else if v.Answered {
		a.split = earlier(a.split, begun)
	}
}

// enough reports whether there is to be no other round.
func (a *Attempt) enough(now Instant, v *Verdict) bool {
	switch {
	case a.futile(), a.outage != 0 && now.Sub(a.outage) >= a.cfg.ConnectWait:
		return true
	case a.req.Former != "":
		return a.count(func(l *lane) bool { return l.Said == No || l.Fault.Out() }) > a.cfg.spare()
	case a.req.MaxAttempts > 0 && a.tries >= a.req.MaxAttempts:
		return true
	}
	patience := min(a.cfg.ConnectWait, max(a.req.MinValidity, minSplit))
	return a.req.NoWait && (v.Held || v.Answered && a.split != 0 && now.Sub(a.split) >= patience)
}

// giveUp ends the wait. A takeover gives back what it got only if the lease is known to be lost.
func (a *Attempt) giveUp() {
	a.phase, a.next = over, 0
	if a.req.Former != "" && a.Verdict().Refused {
		a.sendReleases()
	}
	a.tell(GaveUp)
}

func (a *Attempt) pause(now Instant, d time.Duration) { a.phase, a.next = pausing, now.Add(d) }

func (a *Attempt) endPause() {
	if a.inLine {
		a.await()
	} else {
		a.getReady()
	}
}

// cancel ends the wait for reasons of the caller's.
func (a *Attempt) cancel() {
	if a.until != 0 || a.phase == leaving || a.phase == over {
		return
	}
	failing := a.count(func(l *lane) bool { return l.Fault != nil && l.Fault.Kind != Deaf && !l.Fault.Out() })
	a.blocked = (a.Verdict().Held || a.blocked) && (!a.inLine || failing <= a.cfg.spare())
	was := a.phase
	a.phase, a.next = over, 0
	switch {
	case a.inLine:
		a.phase, a.inLine = leaving, false
		a.sendReleases()
	case was == voting:
		a.undoRound()
	}
}
