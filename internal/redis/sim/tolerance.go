package sim

import (
	"time"

	"example.com/redlock/internal/redis/client"
)

// maxSafeStep returns the largest clock jump that leases allow for.
func maxSafeStep(c Config) time.Duration { return min(250*time.Millisecond, c.MinTTL/20) }

// minStepInterval returns how far apart the jumps of one clock must be so that no lease is affected by two.
func minStepInterval(c Config) time.Duration { return 2 * c.MaxTTL }

// UnsafeFault returns the first fault in a script that leases cannot tolerate, or "" if there is none.
// After such a fault, two clients may both believe that they hold a lock.
func UnsafeFault(c Config, s Script) string {
	if i := firstUnsafeFault(c, s); i >= 0 {
		return s[i].String()
	}
	return ""
}

// firstUnsafeFault returns the index of the first fault that leases cannot tolerate, or -1. Data loss is
// normally safe, because the quarantine covers it. If any client uses best effort, only the losses of a
// Reclaims run are safe.
func firstUnsafeFault(c Config, s Script) int {
	t := tolerance{
		Config: c, nodes: make([]nodeFaults, c.Nodes),
	}
	for i := range t.nodes {
		t.nodes[i].lastStep = -minStepInterval(c)
	}
	for i, f := range s {
		if !t.tolerates(f) {
			return i
		}
	}
	return -1
}

// tolerance tracks a script's earlier faults, which determine whether the next one is safe.
type tolerance struct {
	Config
	nodes []nodeFaults
	jumps []Fault // clock jumps that were too large or too frequent, one entry per node affected
}

// nodeFaults summarises the earlier faults of one node.
type nodeFaults struct {
	coveredUntil   time.Duration // the node's quarantine outlasts any lease that it has before this time
	oldMasterUntil time.Duration // a master that it has replaced may still grant leases until this time
	lastStep       time.Duration // when its clock last jumped
}

func (t *tolerance) tolerates(f Fault) bool {
	switch {
	case f.Verb == Free, f.Verb == Rewind:
		return false
	case f.Verb == Rate:
		return max(f.Fraction, -f.Fraction) <= t.Drift.Rate
	case f.To.Kind != 'n':
		return true
	}
	loses, blank := f.losesData()
	if loses && t.BestEffort > 0 && !t.Reclaims {
		return false
	}
	hidesPromotion := f.Verb == Restart || f.Verb == Restore || f.Verb == Move
	for i := range t.Nodes {
		switch {
		case !f.To.matches(i):
		case t.MovingAddresses && hidesPromotion && f.At < t.nodes[i].oldMasterUntil:
			return false // a holder that has not seen the promotion yet never will
		case blank && f.Verb != Squeeze && f.Verb != Move:
			t.nodes[i].coveredUntil = f.At + client.QuarantineTime(t.MaxTTL, t.Drift.Rate, false) - t.MaxTTL
		case loses && f.Verb != Restart:
			t.nodes[i].coveredUntil = 0 // the node may have its configuration again, and so a shorter quarantine
		case f.Verb == Step && f.At >= t.nodes[i].coveredUntil && !t.toleratesStep(i, f):
			return false
		}
		if f.Verb == Failover && f.To.matches(i) {
			t.nodes[i].oldMasterUntil = f.At + t.oldMasterLifetime()
		}
	}
	return true
}

// toleratesStep reports whether node i's clock can safely jump. A large jump may expire leases early. That
// is safe only while it affects fewer than 2q − N nodes at a time, so that the rest of a lease's quorum
// still overlaps every other quorum, or while the clients' clocks let them dispute that expiry.
func (t *tolerance) toleratesStep(i int, f Fault) bool {
	small := max(f.For, -f.For) <= maxSafeStep(t.Config) && f.At-t.nodes[i].lastStep >= minStepInterval(t.Config)
	t.nodes[i].lastStep = f.At
	if small || t.ClockJumps {
		return true
	}
	t.jumps = append(t.jumps, Fault{At: f.At, To: Target{'n', i}})
	recent := map[int]bool{}
	for _, j := range t.jumps {
		if f.At-j.At < minStepInterval(t.Config) {
			recent[j.To.Index] = true
		}
	}
	return len(recent) < 2*t.Quorum-t.Nodes
}

// ClocksAgree reports whether the nodes' clocks stay close enough throughout the run to keep clock-based
// tokens in order. That is the case if they differ by less than MaxTTL, because a node spends at least
// that long in quarantine before it takes its token floor from its clock.
func ClocksAgree(c Config, s Script) bool {
	var maxError time.Duration
	for i, offset := range c.NodeOffset {
		off, rate := max(offset, -offset), 0.0
		for _, f := range s {
			if f.To.Kind == 'n' && f.To.matches(i) {
				switch f.Verb {
				case Step:
					off += max(f.For, -f.For)
				case Rate:
					rate = max(rate, f.Fraction, -f.Fraction)
				}
			}
		}
		maxError = max(maxError, off+time.Duration(rate*float64(c.FaultPeriod+c.ProgressTimeout(s))))
	}
	return 2*maxError < c.MaxTTL
}
