package client

import (
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// clockStep is the largest jump of a node's clock that is tolerated. The validity of leases
	// allows for as much (Drift.Margin).
	clockStep = monotime.StepAllowance
	// hostDrift is how far the clocks of two hosts drift apart over a long time, as a fraction.
	hostDrift = 0.0005
	// maxReadingGap is the longest time between two readings of the clock of a node in use. The periodic
	// hellos ensure this even if no operation reads the clock.
	maxReadingGap = 15 * time.Second
	// goodUncertainty is the largest uncertainty of a reading that is good enough to keep as the baseline.
	goodUncertainty = 50 * time.Millisecond
	// refineWithin is how long a good baseline may still be replaced by a more precise reading.
	refineWithin = time.Second
	// MaxClockLead is how far a node's clock may be ahead of ours. An hour beyond it, traces of live leases expire.
	MaxClockLead = protocol.TraceSpare*time.Millisecond - time.Hour
)

// ClockWatch detects when a node's clock jumps, stops, or runs at a different rate from ours. The
// absolute time does not matter, as long as keys expire when they should.
//
// The node read its clock somewhere between our send and the arrival of the answer. So each reading
// gives the offset from our clock as an interval. It is compared with a baseline: an earlier
// reading, which is replaced about once in a window.
type ClockWatch struct {
	window time.Duration
	rate   float64

	at       Instant       // when the baseline was read; zero if there is none
	lo, hi   time.Duration // the offset of the baseline
	steadyAt Instant       // when the clock will have been steady for a whole window

	shown   int64   // the time that the clock showed last
	shownAt Instant // when that time was first received
	frozen  bool    // a later reading showed the same time
}

// NewClockWatch returns a watch that trusts a clock again once it has been steady for window, which
// should be the longest lease. rate is how much faster or slower than ours the clock may run.
func NewClockWatch(window time.Duration, rate float64) *ClockWatch {
	return &ClockWatch{window: window, rate: rate}
}

// Observe records that the node's clock showed micros, in microseconds since 1970, at some time between sent and
// received. It returns a lower bound on how far the clock has moved from the baseline, or zero if that is within the
// allowed drift. A positive result means that the clock jumped ahead, and that keys have expired early.
func (w *ClockWatch) Observe(sent, received Instant, micros int64) time.Duration {
	w.updateFrozen(sent, received, micros)
	r := ReadClock(sent, received, micros)
	if w.at == 0 {
		w.setBaseline(r)
		return 0
	}
	age := received.Sub(w.at)
	moved := gap(r.Lo, r.Hi, w.lo, w.hi)
	if moved.Abs() > allowedMovement(age, w.window, w.rate) {
		w.setBaseline(r)
		w.steadyAt = received.Add(w.window)
		return moved
	}
	if w.isBetterBaseline(r.Hi-r.Lo, age) {
		w.setBaseline(r)
	}
	return 0
}

func (w *ClockWatch) updateFrozen(sent, received Instant, micros int64) {
	switch {
	case micros != w.shown:
		w.shown = micros
		w.shownAt = received
		w.frozen = false
	case sent > w.shownAt:
		w.frozen = true
	}
}

func (w *ClockWatch) setBaseline(r ClockReading) {
	w.at = r.At
	w.lo = r.Lo
	w.hi = r.Hi
}

// isBetterBaseline reports whether a reading with this uncertainty replaces a baseline of this age. A
// recent baseline is rarely replaced, because it would otherwise follow a clock that runs fast.
func (w *ClockWatch) isBetterBaseline(uncertainty, age time.Duration) bool {
	had := w.hi - w.lo
	if age < w.window {
		mayRefine := age < refineWithin || had > goodUncertainty
		if !mayRefine || 2*uncertainty >= had {
			return false
		}
	}
	return uncertainty <= max(had, goodUncertainty) || age >= 2*w.window
}

// gap is the distance from the interval [otherLo, otherHi] to the interval [lo, hi]. It is negative if
// [lo, hi] is the lower one, and zero if they overlap.
func gap(lo, hi, otherLo, otherHi time.Duration) time.Duration {
	switch {
	case lo > otherHi:
		return lo - otherHi
	case hi < otherLo:
		return hi - otherLo
	}
	return 0
}

// ReadClock returns by how much a node's clock is ahead of ours, if it showed micros, in
// microseconds since 1970, at some time between sent and received.
func ReadClock(sent, received Instant, micros int64) ClockReading {
	shown := time.Duration(micros) * time.Microsecond
	return ClockReading{At: received, Lo: shown - received.Sub(0), Hi: shown - sent.Sub(0)}
}

// allowedMovement is how far two healthy clocks may drift apart within age. The generous rate applies
// only for as long as an active client keeps a baseline. For the remaining time, hostDrift applies.
func allowedMovement(age, window time.Duration, rate float64) time.Duration {
	watched := min(age, window+maxReadingGap)
	return clockStep + time.Duration(rate*float64(watched)) + time.Duration(hostDrift*float64(age-watched))
}

// Suspect returns how much longer the clock must stay steady before the node is trusted again. It
// is zero if the node is trusted.
func (w *ClockWatch) Suspect(now Instant) time.Duration { return max(w.steadyAt.Sub(now), 0) }

// Frozen reports whether the last reading showed that the clock has stopped.
func (w *ClockWatch) Frozen() bool { return w.frozen }

// Since is when the baseline was read, or zero if there is none.
func (w *ClockWatch) Since() Instant { return w.at }

// Forget drops the baseline and any suspicion. Call it when the node has a different clock, or when it
// was our own clock that moved.
func (w *ClockWatch) Forget() {
	w.at = 0
	w.steadyAt = 0
}
