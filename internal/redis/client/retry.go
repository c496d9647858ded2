package client

import (
	"time"

	"example.com/redlock/internal/monotime"
)

// A NoWait caller retries split votes for at least minSplit and minSplitRounds. A time limit alone is
// not enough, because on a busy machine all rivals could give up after one round.
const (
	minSplit       = 100 * time.Millisecond
	minSplitRounds = 5
)

// maxBlocked is how long a NoWait caller retries while the same lease id prevents a quorum. A competing
// caller has a new id in each round, so that lease most likely belongs to a holder whose other nodes are
// unavailable. If it belongs to a slow competitor after all, that competitor continues and wins.
const maxBlocked = 500 * time.Millisecond

// retryState is what an attempt remembers of its lost rounds.
type retryState struct {
	// tries is the number of rounds that were lost outside the queue.
	tries int
	// outageSince is when the current outage began, or zero.
	outageSince Instant
	// splitSince is when the current series of split votes began, or zero. An outage does not reset it.
	splitSince Instant
	// blocker is the lease that has left too few nodes for a quorum in each round since blockedSince, or empty.
	blocker      string
	blockedSince Instant
	// lastVerdict is the verdict of the last round lost outside the queue, or a later one that names a
	// holder. It is nil once it is out of date.
	lastVerdict *Verdict
	// retriedEmptyQueue is true once a round was repeated because the queue had no live waiters.
	retriedEmptyQueue bool
	// probing is true if the last round only probed, and has not been judged as lost.
	probing bool
}

// Tries is the number of rounds that were lost outside the queue.
func (a *Attempt) Tries() int { return a.tries }

// polls reports whether the caller repeats rounds for a new lease instead of waiting in the queue.
func (a *Attempt) polls(now Instant) bool {
	return !a.req.isTakeover() && !a.inQueue && !a.canUseQueue(now)
}

// judge decides what follows a round that was lost outside the queue: giving up, waiting in the queue, or
// a back-off. It does nothing until the inquiry has found out why the round was lost.
func (a *Attempt) judge(now Instant) {
	if a.probing && a.looksFree(0) {
		a.requestRound()
		return
	}
	if !a.inquiryComplete() {
		return
	}
	a.probing = false
	v := a.currentVerdict()
	if !a.retriedEmptyQueue && !v.Reason.final() && a.yieldedToEmptyQueue(now) {
		a.retriedEmptyQueue = true
		a.requestRound()
		return
	}
	took := min(now.Sub(a.startedAt), a.cfg.ConnectWait/4) // time spent suspended must not count as an outage
	a.recordLostRound(now.Add(-took), &v)
	a.recordBlocker(now)
	a.emit(EffectRoundLost)
	switch {
	case a.shouldGiveUp(now, v.Reason):
		a.giveUp()
	case v.Reason.isContention() && a.canUseQueue(now):
		a.enterQueue(now)
	default:
		longWait := v.Reason == ReasonHeld || v.Reason == ReasonQuarantine
		a.startBackoff(now, backoff(a.tries-1, took, longWait, v.Remaining, a.random()))
		a.emit(EffectWaiting)
	}
}

// yieldedToEmptyQueue reports whether a caller that cannot use the queue gave way to waiters that do not
// exist. A quorum granted, and the undo woke no waiter, so the queue had only the places of dead
// processes. The undo has removed those, so another round may win.
func (a *Attempt) yieldedToEmptyQueue(now Instant) bool {
	granted := a.count(func(n *nodeState) bool { return n.Response == ResponseYes || n.Response == ResponseYielded })
	return granted >= a.cfg.Quorum && !a.canUseQueue(now)
}

// recordLostRound updates retryState with the verdict of a round that started at startedAt.
func (a *Attempt) recordLostRound(startedAt Instant, v *Verdict) {
	a.tries++
	a.lastVerdict = v
	stuck := v.Reason == ReasonQuarantine && a.count((*nodeState).reachable) < a.cfg.Quorum
	// A takeover has no holder to wait for, so ConnectWait limits all its rounds.
	if a.countsAsOutage(v.Reason) || stuck || a.req.isTakeover() {
		a.outageSince = monotime.Earlier(a.outageSince, startedAt)
	} else {
		a.outageSince = 0
	}
	switch v.Reason {
	case ReasonHeld, ReasonQuarantine:
		a.splitSince = 0
	case ReasonContended:
		a.splitSince = monotime.Earlier(a.splitSince, startedAt)
	}
}

// recordBlocker updates blocker after a lost round.
func (a *Attempt) recordBlocker(now Instant) {
	t := a.tally()
	if t.against+t.failed+t.excluded <= a.cfg.spare() {
		a.blocker = ""
	} else if t.holder != a.blocker {
		a.blocker = t.holder
		a.blockedSince = now
	}
}

// outageTooLong reports whether no quorum has answered for ConnectWait, or FailFast ends the wait sooner.
func (a *Attempt) outageTooLong(now Instant) bool {
	return a.outageSince != 0 && (now.Sub(a.outageSince) >= a.cfg.ConnectWait || a.failsFast(now))
}

// shouldGiveUp reports whether the round that was just lost, for this reason, is the last.
func (a *Attempt) shouldGiveUp(now Instant, reason Reason) bool {
	switch {
	case reason.final(), a.outageTooLong(now):
		return true
	case a.req.isTakeover():
		cannotHandOver := a.count(func(n *nodeState) bool { return n.Response == ResponseNo || n.Fault.TemporarilyExcluded() })
		return cannotHandOver > a.cfg.spare()
	case a.req.MaxAttempts > 0 && a.tries >= a.req.MaxAttempts:
		return true
	case a.req.NoWait && reason == ReasonContended:
		// A split vote does not show that the lock is held, so the caller retries for about MinValidity or
		// ConnectWait, whichever is shorter.
		splitLimit := min(a.cfg.ConnectWait, max(a.req.MinValidity, minSplit))
		blocked := a.blocker != "" && now.Sub(a.blockedSince) >= maxBlocked
		return a.tries >= minSplitRounds && (blocked || now.Sub(a.splitSince) >= splitLimit)
	}
	return a.req.NoWait && reason == ReasonHeld
}

// giveUp ends the wait without a lease.
func (a *Attempt) giveUp() {
	a.setPhase(phaseDone)
	a.timerAt = 0
	a.releaseIfGone()
	a.emit(EffectGaveUp)
}

// releaseIfGone releases what a failed takeover has acquired, if the lease is known to be lost.
// Until then the owner of the handle may rely on these keys.
func (a *Attempt) releaseIfGone() {
	if a.reason() == ReasonGone {
		a.sendReleases()
	}
}

// minContendedWait is the minimum time for which callers compete for a lock that may be free.
const minContendedWait = time.Second

// Overtime returns how much longer a caller should keep trying although its wait has run out. The host
// then asks again, until the result is zero. Without overtime a very short wait would look like an
// outage, or all competing callers would give up on a free lock.
func (a *Attempt) Overtime(waited time.Duration) time.Duration {
	if a.AwaitsRound() {
		return 0
	}
	reason := a.Verdict().Reason
	nextInQueue := reason == ReasonHeld && a.inQueue && a.Position() == 0 && a.tally().against < a.cfg.Quorum
	mayBeFree := nextInQueue || reason == ReasonContended
	competes := mayBeFree && waited < minContendedWait
	if reason != ReasonUndecided && !competes {
		return 0
	}
	return min(max(waited/8, minBackoff), minTimeout)
}

func (a *Attempt) startBackoff(now Instant, d time.Duration) {
	a.setPhase(phaseBackoff)
	a.timerAt = now.Add(d)
}

func (a *Attempt) endBackoff() {
	if a.inQueue {
		a.awaitWakes()
	} else {
		a.requestRound()
	}
}

// cancel ends the wait at the caller's request. It removes the place, and undoes an open round.
func (a *Attempt) cancel() {
	if !a.seeksLease() {
		return
	}
	a.timerAt = 0
	if a.inQueue {
		a.setPhase(phaseLeaving)
		a.inQueue = false
		a.sendReleases()
		return
	}
	if a.phase == phaseVoting {
		a.undoRound()
	}
	a.setPhase(phaseDone)
}
