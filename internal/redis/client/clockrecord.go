package client

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// ClockRecord is what a node stores about its own clock: by how much it was ahead of the reference,
// and when. A client that has just started has no baseline of its own, and compares with this.
//
// The reference is a virtual clock that exists only in these records. As long as no clock jumps, each node's time
// minus its recorded offset gives the same reference time, whichever nodes answer. The median of the nodes' times
// would not work, because with constant offsets between the clocks it depends on which nodes answer.
type ClockRecord struct {
	Lo, Hi time.Duration // the offset from the reference lies between these
	At     time.Duration // reference time since 1970; zero if there is no record
}

// String returns the form that nodes store, in microseconds.
func (r ClockRecord) String() string {
	return fmt.Sprintf("%d %d %d", r.Lo.Microseconds(), r.Hi.Microseconds(), r.At.Microseconds())
}

// ParseClockRecord parses the output of String. It returns the zero record for any other text.
func ParseClockRecord(text string) ClockRecord {
	var lo, hi, at int64
	if _, err := fmt.Sscanf(text, "%d %d %d", &lo, &hi, &at); err != nil || lo > hi {
		return ClockRecord{}
	}
	const µs = time.Microsecond
	r := ClockRecord{time.Duration(lo) * µs, time.Duration(hi) * µs, time.Duration(at) * µs}
	if r.String() != text {
		return ClockRecord{}
	}
	return r
}

// ClockReading is a measurement of how far a node's clock is ahead of the client's.
type ClockReading struct {
	At     Instant       // when it was read; zero if the node did not answer, or serves no leases
	Lo, Hi time.Duration // the offset lies between these
	Record ClockRecord
}

// Wide reports whether the answer took so long that the clock should be read again.
func (r ClockReading) Wide() bool { return r.Hi-r.Lo > clockStep }

// minDetectedJump is the smallest clock jump that a new client detects however imprecise its readings are.
const minDetectedJump = 1200 * time.Millisecond

// ClockVerdict is the result of CompareClocks for one node.
type ClockVerdict struct {
	// Suspect is true if the clock has moved since its record was made, or may have.
	Suspect bool
	// Moved is a lower bound on the jump, relative to most other clocks. It is positive for a jump ahead.
	Moved time.Duration
	// Unsure is true if the readings were too wide to rule out a jump.
	Unsure bool
	// Record is what the node should store from now on. If it is zero, the old one stays.
	Record ClockRecord
}

// InDoubt reports whether the node must not vote after this comparison.
func (v ClockVerdict) InDoubt() bool { return v.Suspect || v.Unsure }

// CompareClocks finds the clocks that have moved since their records were made. The readings were
// taken at about the same time.
//
// Each reading and its record give an estimate of the reference. If more than half of the estimates
// agree with their median, the clocks that disagree have moved. Otherwise it is impossible to tell which
// are right, and all are suspect. Without any record, the reference starts at the median of the clocks.
//
// A clock that has jumped back is suspect too, because leases expire early when it is corrected. Only nodes
// are compared, so one client's bad clock cannot start a quarantine.
//
// rate is how much a clock may run fast or slow, and window is how long a record lasts. With fewer
// readings than a quorum nothing is decided, because so few nodes cannot grant a lease anyway.
func CompareClocks(now Instant, readings []ClockReading, quorum int, window time.Duration, rate float64) []ClockVerdict {
	verdicts := make([]ClockVerdict, len(readings))
	recent, recorded := estimates(now, readings, window)
	if len(recent) < quorum {
		return verdicts
	}
	basis := recorded
	if len(recorded) == 0 {
		basis = recent
	}
	median := medianOf(basis)
	// One clock may run fast by the rate, while the one that measures the age runs slow by it.
	drift := 2 * rate / (1 - rate)
	agree := 0
	for _, e := range recorded {
		moved := e.aheadOf(median)
		allowed := allowedMovement(max(e.recordAge(median), median.recordAge(median), 0), window, drift)
		// A record from the far future shows that the clock was refused, and may have expired leases, until it was corrected.
		if moved.Abs() > allowed || e.recordAge(median) < -MaxClockLead {
			verdicts[e.node] = ClockVerdict{Suspect: true, Moved: moved}
			continue
		}
		agree++
		verdicts[e.node].Unsure = e.mayHideJump(median, max(allowed, minDetectedJump))
	}
	if len(recorded) > 0 && 2*agree <= len(recorded) {
		for _, e := range recorded {
			verdicts[e.node] = ClockVerdict{Suspect: true, Moved: e.aheadOf(median)}
		}
		return verdicts
	}
	for _, e := range recent {
		v := &verdicts[e.node]
		if !v.InDoubt() && !median.imprecise() && e.reading.replacesRecord(e.recordAge(median), window) {
			v.Record = e.reading.newRecord(median.middle())
		}
	}
	return verdicts
}

// estimate is how far the reference is ahead of our own clock, according to one node's clock and record.
type estimate struct {
	node    int
	reading ClockReading
	lo, hi  time.Duration
}

// estimates returns an estimate for each reading within the window, and those among them whose node
// has a record.
func estimates(now Instant, readings []ClockReading, window time.Duration) (recent, recorded []estimate) {
	for i, r := range readings {
		if r.At == 0 || now.Sub(r.At) > window {
			continue
		}
		e := estimate{i, r, r.Lo - r.Record.Hi, r.Hi - r.Record.Lo}
		recent = append(recent, e)
		if r.Record.At != 0 {
			recorded = append(recorded, e)
		}
	}
	return recent, recorded
}

// medianOf returns the lower median. It ignores imprecise estimates if there are precise ones, because a
// wide interval also overlaps the estimates of clocks that have moved.
func medianOf(all []estimate) estimate {
	best := slices.DeleteFunc(slices.Clone(all), estimate.imprecise)
	if len(best) == 0 {
		best = slices.Clone(all)
	}
	slices.SortFunc(best, func(a, b estimate) int { return cmp.Compare(a.middle(), b.middle()) })
	return best[(len(best)-1)/2]
}

func (e estimate) imprecise() bool { return e.hi-e.lo > 2*clockStep }

func (e estimate) middle() time.Duration { return e.lo + (e.hi-e.lo)/2 }

// mayHideJump reports whether a reading is so wide that e and other could be more than limit apart.
func (e estimate) mayHideJump(other estimate, limit time.Duration) bool {
	wide := e.reading.Wide() || other.reading.Wide()
	return e.node != other.node && wide && max(e.hi-other.lo, other.hi-e.lo) > limit
}

// aheadOf is the smallest distance by which e can be ahead of other. It is negative if e is behind.
func (e estimate) aheadOf(other estimate) time.Duration { return gap(e.lo, e.hi, other.lo, other.hi) }

// recordAge is the age of e's record according to the reference time of ref. It is negative if most
// clocks, and therefore the reference, have been set back to before the record was made.
func (e estimate) recordAge(ref estimate) time.Duration {
	return ref.middle() + e.reading.At.Sub(0) - e.reading.Record.At
}

// replacesRecord reports whether this reading should replace a record of the given age. As with the
// baseline of a ClockWatch, a recent record is replaced only if it is imprecise. Otherwise the records
// would follow a clock that runs fast.
func (r ClockReading) replacesRecord(age, window time.Duration) bool {
	had, uncertainty := r.Record.Hi-r.Record.Lo, r.Hi-r.Lo
	switch {
	case r.Wide():
		return false
	case r.Record.At == 0:
		return true
	case age < -window: // the clocks went back, and the record would look recent until they catch up
		return true
	case age <= window:
		return 2*uncertainty < had && had > goodUncertainty
	}
	return uncertainty <= max(had, goodUncertainty) || age >= 2*window
}

// newRecord returns the record for this reading. reference is by how much the reference is ahead of
// our own clock.
func (r ClockReading) newRecord(reference time.Duration) ClockRecord {
	return ClockRecord{Lo: r.Lo - reference, Hi: r.Hi - reference, At: reference + r.At.Sub(0)}
}
