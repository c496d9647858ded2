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

// retryState is what an attempt remembers of its lost rounds.
type retryState struct {
	// tries is how many were lost outside the line.
	tries int
	// outageSince is since when no quorum has answered, or zero. split is since when, outages aside,
	// no quorum has named one holder.
	outageSince, splitSince Instant
	// lastVerdict is the verdict of the last of them, unless the line has been out of reach since.
	lastVerdict *Verdict
	// retriedEmptyLine tells that a round was repeated because of a line in which nobody waited.
	retriedEmptyLine bool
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
	a.phase = phaseReady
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
	granted := a.count(func(l *nodeState) bool { return l.Response == ResponseYes || l.Response == ResponseYielded })
	if !a.retriedEmptyLine && granted >= a.cfg.Quorum && !v.Reason.final() && !a.mayStand(now) {
		a.retriedEmptyLine = true
		a.getReady()
		return
	}
	took := min(now.Sub(a.startedAt), a.cfg.ConnectWait/4) // a suspension of the machine is no outage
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
	a.lastVerdict = v
	stuck := v.Reason == ReasonQuarantine && a.count((*nodeState).answered) < a.cfg.Quorum
	if !v.Reason.noQuorum() && !stuck && a.req.FormerID == "" {
		a.outageSince = 0
	} else {
		a.outageSince = monotime.Earlier(a.outageSince, begun)
	}
	switch v.Reason {
	case ReasonHeld, ReasonQuarantine:
		a.splitSince = 0
	case ReasonContended:
		a.splitSince = monotime.Earlier(a.splitSince, begun)
	}
}

// enough reports whether there is to be no other round.
func (a *Attempt) enough(now Instant, reason Reason) bool {
	switch {
	case reason.final(), a.outageSince != 0 && now.Sub(a.outageSince) >= a.cfg.ConnectWait:
		return true
	case a.req.FormerID != "":
		return a.count(func(l *nodeState) bool { return l.Response == ResponseNo || l.Fault.SitsOut() }) > a.cfg.spare()
	case a.req.MaxAttempts > 0 && a.tries >= a.req.MaxAttempts:
		return true
	}
	patience := min(a.cfg.ConnectWait, max(a.req.MinValidity, minSplit))
	return a.req.NoWait && (reason == ReasonHeld || reason == ReasonContended && a.tries >= minSplitRounds && now.Sub(a.splitSince) >= patience)
}

// giveUp ends the wait. A takeover gives back what it got only if the lease is known to be lost.
func (a *Attempt) giveUp() {
	a.phase, a.timerAt = phaseDone, 0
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

func (a *Attempt) pause(now Instant, d time.Duration) { a.phase, a.timerAt = phaseBackoff, now.Add(d) }

func (a *Attempt) endPause() {
	if a.inLine {
		a.await()
	} else {
		a.getReady()
	}
}

// cancel ends the wait for reasons of the caller's.
func (a *Attempt) cancel() {
	if a.validUntil != 0 || a.phase == phaseLeaving || a.phase == phaseDone {
		return
	}
	was := a.phase
	a.phase, a.timerAt = phaseDone, 0
	switch {
	case a.inLine:
		a.phase, a.inLine = phaseLeaving, false
		a.sendReleases()
	case was == phaseVoting:
		a.undoRound()
	}
}
