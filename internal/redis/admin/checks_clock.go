package admin

import (
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
)

// maxClockOffset is how far a clock may be off before that gets a hint.
const maxClockOffset = 250 * time.Millisecond

// neverStep warns of the way in which a time service corrects a large offset, especially when it starts.
const neverStep = "while Redis runs, adjust its clock only gradually, because a jump stops holders, and can give a lock two holders (docs/reference.md#a-clock-that-jumps-ahead)"

const remedyOffset = "nothing, because a steady offset harms no lock; " + neverStep

// checkTime compares the node's time of day with the median of all nodes.
func checkTime(f *facts, n *nodeFacts) backend.Finding {
	median, ok := f.medianOffset()
	if !ok || n.fastestProbe().err != nil {
		return unknown
	}
	l := n.fastestProbe()
	if err := f.FarAhead(l.reply); err != nil {
		return failed(err, "compare both machines with a time service (docs/operations.md#a-wrong-clock)")
	}
	if len(f.nodes) == 1 {
		return passed("see local time")
	}
	off := l.offset() - median
	v := passed("%v off the median of all nodes", off.Round(time.Millisecond))
	if off.Abs()-l.took()/2 > maxClockOffset {
		return withSeverity(v, backend.SeverityHint, remedyOffset)
	}
	return v
}

// offset is how far the node's clock, as time since 1970, is ahead of our own.
func (l *probe) offset() time.Duration {
	return time.Duration(l.reply.Time)*time.Microsecond - time.Duration(l.sent+l.received)/2
}

// medianOffset returns the median of the nodes' clock offsets.
func (f *facts) medianOffset() (time.Duration, bool) {
	var all []time.Duration
	for _, n := range f.nodes {
		if l := n.fastestProbe(); l.err == nil {
			all = append(all, l.offset())
		}
	}
	slices.Sort(all)
	if len(all) == 0 {
		return 0, false
	}
	low, high := all[(len(all)-1)/2], all[len(all)/2]
	return low + (high-low)/2, true
}

// maxRateError is how much faster or slower than ours a node's clock may run.
const maxRateError = 0.01

// checkClock checks that the node's clock has run as fast as ours between the two probes.
func checkClock(_ *facts, n *nodeFacts) backend.Finding {
	if n.first.err != nil || n.last.err != nil {
		return unknown
	}
	// Each reading was taken at some point of its round trip, so the rate is known only as a range.
	elapsed := float64(n.last.reply.Time-n.first.reply.Time) * 1e3
	least := elapsed / float64(n.last.received.Sub(n.first.sent))
	most := elapsed / float64(n.last.sent.Sub(n.first.received))
	v := passed("runs at the same rate as this machine's clock")
	switch {
	case elapsed < 0:
		v.Text = "went back"
	case elapsed == 0:
		v.Text = "has stopped"
	case least > 1+maxRateError:
		v.Text = fmt.Sprintf("runs fast, by at least %.1f %%, so leases expire early on this server", 100*(least-1))
	case most < 1-maxRateError:
		v.Text = fmt.Sprintf("runs slow, by at least %.1f %%, so leases expire late on this server", 100*(1-most))
	default:
		return v
	}
	return withSeverity(v, backend.SeverityWarning, "check the clock of that machine before you rely on the server: its clock source, chrony or NTP, the host of a virtual machine; "+neverStep)
}

// checkLocalTime compares this computer's time of day with the median of the nodes.
func checkLocalTime(f *facts, _ []backend.Vote) backend.Finding {
	var all []time.Duration
	for _, n := range f.nodes {
		if l := n.fastestProbe(); l.err == nil && f.FarAhead(l.reply) == nil {
			all = append(all, time.UnixMicro(l.reply.Time).Sub(l.wall.Add(l.took()/2)))
		}
	}
	if len(all) == 0 {
		return unknown
	}
	slices.Sort(all)
	off := -all[len(all)/2]
	v := passed("this machine is %v off the time of Redis", off.Round(time.Millisecond))
	if off.Abs() > maxClockOffset {
		return withSeverity(v, backend.SeverityHint, remedyOffset)
	}
	return v
}
