package sim

import (
	"slices"

	"example.com/redlock/internal/redis/client"
)

// checkRound calls checkVerdict for a lost round. The round of a takeover may end undecided, because a
// frame that is still waiting for a hello is dropped when the round ends.
func (k *caller) checkRound() {
	v := k.attempt.Verdict()
	open := slices.ContainsFunc(v.Outcomes, func(b client.Outcome) bool { return b.Response == client.ResponsePending })
	if !k.resumes() || v.Reason != client.ReasonUndecided || !open {
		k.checkVerdict()
	}
}

// checkVerdict checks that the nodes' answers support the reason that a caller is given, and that no
// outage is reported while a quorum votes.
func (k *caller) checkVerdict() {
	v := k.attempt.Verdict()
	granted, refused, failed, excluded := 0, 0, 0, 0
	for _, b := range v.Outcomes {
		switch {
		case b.Fault.TemporarilyExcluded():
			excluded++
		case b.Fault != nil && b.Fault.Kind != client.FaultNotSubscribed:
			failed++
		case b.Response == client.ResponseYes:
			granted++
		case b.Response != client.ResponseNone && b.Response != client.ResponseFree:
			refused++
		}
	}
	spare, supported := k.cfg.Nodes-k.cfg.Quorum, false
	switch v.Reason {
	case client.ReasonFatal:
		supported = k.attempt.Request().TTL > k.cfg.MaxTTL
	case client.ReasonLate:
		supported = failed > 0 && granted < k.cfg.Quorum && !k.cfg.Minority
	case client.ReasonOutage:
		supported = failed > spare && !k.cfg.Minority
		if k.resumes() { // a node without the lease cannot vote for its takeover
			supported = failed > 0 && failed+refused > spare
		}
	case client.ReasonQuarantine:
		supported = excluded > 0 && (failed+excluded > spare || k.resumes() && granted < k.cfg.Quorum)
	case client.ReasonHeld, client.ReasonContended, client.ReasonGone:
		supported = k.attempt.Position() >= 0 && failed+excluded <= spare || refused+excluded > 0 && granted < k.cfg.Quorum
	}
	if v.Paused && !k.cfg.bestEffort(k.index) {
		k.violation("verdict: %s is paused in the checked mode", shortID(k.attempt.ID()))
	}
	if !supported {
		k.violation("verdict: %s is told %q: %d granted, %d refused, %d failed, %d excluded",
			shortID(k.attempt.ID()), reasonNames[v.Reason], granted, refused, failed, excluded)
	}
}
