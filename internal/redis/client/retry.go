package client

import (
	"time"

	"example.com/redlock/internal/monotime"
)

// A caller that does not wait for holders spends at least minSplit and minSplitRounds on split
// votes. Time alone would not do: on a busy machine all rivals could give up after one round.
const (
	minSplit       = 100 * time.Millisecond
	minSplitRounds = 5
)

// retry is what an attempt remembers of its lost rounds.
type retry struct {
	// tries is how many were lost outside the line.
	tries int
	// outage is since when no quorum has answered, or zero. split is since when, outages aside,
	// no quorum has named one holder.
	outage, split Instant
	// judged is the verdict of the last of them, unless the line has been out of reach since.
	judged *Verdict
	// cleared tells that a round was repeated because of a line in which nobody waited.
	cleared bool
	// probing tells that the last round sent no frames, and has not been lost.
	probing bool
}

// Tries is how many rounds were lost outside the line.
func (a *Attempt) Tries() int { return a.tries }

// begin tries once, unless others of the process wait: then it would only be refused.
func (a *Attempt) begin(now Instant, crowded bool) {
	if crowded && a.mayStand(now) {
		a.stand(now)
	} else {
		a.getReady()
	}
}

// polls reports whether the caller makes round after round for a new lease, outside the line.
func (a *Attempt) polls(now Instant) bool {
	return a.req.FormerID == "" && !a.inLine && !a.mayStand(now)
}

func (a *Attempt) getReady() {
	a.phase = ready
	a.tell(EffectReady)
}

// judge decides what follows a lost round, once it is known why it was lost.
func (a *Attempt) judge(now Instant) {
	if a.probing && a.looksFree(0) {
		a.getReady()
		return
	}
	if !a.heardEnough() {
		return
	}
	a.probing = false
	v := a.readVerdict()
	// A quorum that granted, and whose undo woke nobody, had only the places of dead processes.
	// Those are gone now, so the round does not count.
	granted := a.count(func(l *lane) bool { return l.Response == ResponseYes || l.Response == ResponseYielded })
	if !a.cleared && granted >= a.cfg.Quorum && !v.Reason.final() && !a.mayStand(now) {
		a.cleared = true
		a.getReady()
		return
	}
	took := min(now.Sub(a.begun), a.cfg.ConnectWait/4) // a suspension of the machine is no outage
	a.remember(now.Add(-took), &v)
	a.tell(EffectRoundLost)
	switch {
	case a.enough(now, v.Reason):
		a.giveUp()
	case (v.Reason == ReasonHeld || v.Reason == ReasonContended) && a.mayStand(now):
		a.stand(now)
	default:
		a.pause(now, backoff(a.tries-1, took, v.Reason == ReasonHeld || v.Reason == ReasonQuarantine, v.Remaining, a.dice()))
		a.tell(EffectWaiting)
	}
}

// remember takes in the verdict of a round that began at begun.
func (a *Attempt) remember(begun Instant, v *Verdict) {
	a.tries++
	a.judged = v
	stuck := v.Reason == ReasonQuarantine && a.count((*lane).answered) < a.cfg.Quorum
	if !v.Reason.noQuorum() && !stuck && a.req.FormerID == "" {
		a.outage = 0
	} else {
		a.outage = monotime.Earlier(a.outage, begun)
	}
	switch v.Reason {
	case ReasonHeld, ReasonQuarantine:
		a.split = 0
	case ReasonContended:
		a.split = monotime.Earlier(a.split, begun)
	}
}

// enough reports whether there is to be no other round.
func (a *Attempt) enough(now Instant, reason Reason) bool {
	switch {
	case reason.final(), a.outage != 0 && now.Sub(a.outage) >= a.cfg.ConnectWait:
		return true
	case a.req.FormerID != "":
		return a.count(func(l *lane) bool { return l.Response == ResponseNo || l.Fault.SitsOut() }) > a.cfg.spare()
	case a.req.MaxAttempts > 0 && a.tries >= a.req.MaxAttempts:
		return true
	}
	patience := min(a.cfg.ConnectWait, max(a.req.MinValidity, minSplit))
	return a.req.NoWait && (reason == ReasonHeld || reason == ReasonContended && a.tries >= minSplitRounds && now.Sub(a.split) >= patience)
}

// giveUp ends the wait. A takeover gives back what it got only if the lease is known to be lost.
func (a *Attempt) giveUp() {
	a.phase, a.next = over, 0
	if a.reason() == ReasonGone {
		a.sendReleases()
	}
	a.tell(EffectGaveUp)
}

// minContest is how long a wait lasts at least while callers compete for a name that may be free.
const minContest = time.Second

// Overtime returns how much longer a caller stays whose wait is over, before it asks again. Zero
// lets it go. Without that a short wait would look like an outage, or all rivals would leave a
// free name to each other.
func (a *Attempt) Overtime(waited time.Duration) time.Duration {
	reason := a.Verdict().Reason
	first := reason == ReasonHeld && a.inLine && a.Position() == 0 && a.tally().against < a.cfg.Quorum
	competes := (first || reason == ReasonContended) && waited < minContest
	if a.Queued() || reason != ReasonUndecided && !competes {
		return 0
	}
	return min(max(waited/8, minPause), minTimeout)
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
