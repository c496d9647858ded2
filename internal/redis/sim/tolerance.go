package sim

import (
	"time"

	"example.com/redlock/internal/redis/client"
)

// maxSafeStep is the longest jump of a clock that leases allow for.
func maxSafeStep(c Config) time.Duration { return min(250*time.Millisecond, c.MinTTL/20) }

// minStepInterval is how far apart the jumps of one clock must be so that no lease
// suffers two.
func minStepInterval(c Config) time.Duration { return 2 * c.MaxTTL }

// UnsafeFault returns what in a script leases cannot bear, or "": with such a fault
// two clients may believe to hold one name.
func UnsafeFault(c Config, s Script) string {
	if i := firstUnsafeFault(c, s); i >= 0 {
		return s[i].String()
	}
	return ""
}

// firstUnsafeFault returns the first fault in a script that leases cannot bear, -1 if
// there is none. What a node forgets is none: that is what quarantine is for,
// unless a client locks with best effort. Then only the losses of a Reclaims run are borne.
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

// tolerance is what has struck so far.
type tolerance struct {
	Config
	nodes []nodeFaults
	jumps []Fault // beyond what is allowed for, one node each
}

// nodeFaults is what has struck one node.
type nodeFaults struct {
	blankUntil time.Duration // until when it certainly has no lease on it
	lastStep   time.Duration // when its clock last jumped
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
	for i := range t.Nodes {
		switch {
		case !f.To.matches(i):
		case blank && f.Verb != Squeeze:
			t.nodes[i].blankUntil = f.At + client.QuarantineTime(t.MaxTTL, t.Drift.Rate, false)
		case loses && f.Verb != Restart:
			t.nodes[i].blankUntil = 0 // it may have leases, old ones too
		case f.Verb == Step && f.At >= t.nodes[i].blankUntil && !t.toleratesStep(i, f):
			return false
		}
	}
	return true
}

// toleratesStep reports whether node i's clock may jump. It may not have leases expire
// early on so many nodes at a time that what is left of their quorum does not
// intersect every other.
func (t *tolerance) toleratesStep(i int, f Fault) bool {
	small := max(f.For, -f.For) <= maxSafeStep(t.Config) && f.At-t.nodes[i].lastStep >= minStepInterval(t.Config)
	t.nodes[i].lastStep = f.At
	if small {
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

// ClocksAgree reports whether the clocks of all nodes are so nearly right
// throughout that tokens which rest on them come in order: a node that began to
// count at its clock had been away for longer than they differ.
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
