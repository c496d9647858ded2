package client

import (
	"fmt"
	"slices"
)

// phase is the state of an attempt. These are the usual transitions:
//
//	ready ──► voting ──► holding ──► releasing, moving or lost ──► done
//	  ▲         │
//	  │         ▼
//	  │       judging ──► done
//	  │         │
//	  │         ▼
//	  └─── waiting or backoff
type phase uint8

const (
	// phaseReady wants a round, and waits until the Machine has room for one.
	phaseReady phase = iota
	// phaseVoting has sent its frames, and collects votes.
	phaseVoting
	// phaseJudging has lost a round outside the queue, or only probes. It finds out who holds the lock.
	phaseJudging
	// phaseBackoff waits before the next round.
	phaseBackoff
	// phaseWaiting waits in the queue until a quorum of nodes wakes it.
	phaseWaiting
	// phaseLeaving was cancelled in the queue, and waits for the nodes to remove its place.
	phaseLeaving
	// phaseHolding has the lease, and renews it.
	phaseHolding
	// phaseMoving has the lease, and hands it over as soon as all its messages have an outcome.
	phaseMoving
	// phaseLost had a lease that ended before the caller released it.
	phaseLost
	// phaseReleasing waits until a quorum has confirmed the release.
	phaseReleasing
	// phaseDone has nothing more to tell its caller. Releases may still be in flight.
	phaseDone
)

// transition is a change of phase.
type transition struct{ from, to phase }

// transitions lists every change of phase, with its cause and the function that makes it.
var transitions = []transition{
	{phaseReady, phaseVoting},  // the Machine has room: startRound
	{phaseReady, phaseWaiting}, // others are known to wait: enterQueue

	{phaseVoting, phaseHolding}, // a quorum has voted, and witnessed the token: win
	{phaseVoting, phaseJudging}, // the round is lost outside the queue, or only probes: loseRound
	{phaseVoting, phaseWaiting}, // the round is lost in the queue, to a rival: loseInQueue
	{phaseVoting, phaseBackoff}, // the round is lost in the queue, to errors: loseInQueue

	{phaseJudging, phaseReady},   // the lock turns out to be free: judge
	{phaseJudging, phaseWaiting}, // the lock is held, and the caller can wait in the queue: judge
	{phaseJudging, phaseBackoff}, // the caller has to poll: judge

	{phaseBackoff, phaseReady},   // the back-off is over, outside the queue: endBackoff
	{phaseBackoff, phaseWaiting}, // the back-off is over, in the queue: endBackoff

	{phaseWaiting, phaseReady}, // the caller is woken, expects to be, or leaves: awaitWakes, heartbeat, withdraw, stepQueue, handleEnter

	// The caller cancels while it waits in the queue: cancel.
	{phaseReady, phaseLeaving},
	{phaseVoting, phaseLeaving},
	{phaseBackoff, phaseLeaving},
	{phaseWaiting, phaseLeaving},
	{phaseLeaving, phaseDone}, // all its messages have an outcome: finishIfIdle

	// The caller cancels outside the queue, or no round can help: cancel, giveUp.
	{phaseReady, phaseDone},
	{phaseVoting, phaseDone},
	{phaseJudging, phaseDone},
	{phaseBackoff, phaseDone},
	{phaseWaiting, phaseDone},

	{phaseHolding, phaseReleasing}, // the caller releases: release
	{phaseHolding, phaseMoving},    // the caller hands the lease over: move
	{phaseHolding, phaseLost},      // the validity has passed, or the lease was broken: loseLease
	{phaseMoving, phaseLost},       // the same, during the handover: loseLease

	{phaseReleasing, phaseDone}, // a quorum has answered, or the time is up: finishRelease
	{phaseMoving, phaseDone},    // all its messages have an outcome: finishIfIdle
	{phaseLost, phaseDone},      // the caller releases what is left: release
}

// setPhase is the only function that changes the phase.
func (a *Attempt) setPhase(to phase) {
	if a.cfg.CheckTransitions && to != a.phase && !slices.Contains(transitions, transition{a.phase, to}) {
		panic(fmt.Sprintf("client: no transition from phase %d to phase %d", a.phase, to))
	}
	a.phase = to
}

// seeksLease reports whether the caller still waits for the lock.
func (a *Attempt) seeksLease() bool { return a.phase < phaseLeaving }

// hasLease reports whether the lease was won, and has not been lost, released or handed over.
func (a *Attempt) hasLease() bool { return a.phase == phaseHolding || a.phase == phaseMoving }

// hasWon reports whether a round was ever won. It stays true after the lease has ended.
func (a *Attempt) hasWon() bool { return a.validUntil != 0 }

// ended reports whether the attempt needs no more timers.
func (a *Attempt) ended() bool { return a.phase == phaseDone || a.phase == phaseLost }

// Held reports whether the lease was held at the last step, and is not being handed over.
func (a *Attempt) Held() bool { return a.phase == phaseHolding }

// AwaitsRound reports whether the attempt is ready for a round, and waits for EventStartRound.
func (a *Attempt) AwaitsRound() bool { return a.phase == phaseReady }

// finishIfIdle ends the phases that last until every message has an outcome.
func (a *Attempt) finishIfIdle(now Instant) {
	if a.unanswered > 0 {
		return
	}
	switch a.phase {
	case phaseJudging:
		a.judge(now)
	case phaseMoving:
		a.setPhase(phaseDone)
		a.emit(EffectMoved)
	case phaseLeaving:
		a.setPhase(phaseDone)
		a.emit(EffectLeftQueue)
	}
}
