package sim

import (
	"slices"

	"example.com/redlock/internal/redis/client"
)

// checkRound is checkVerdict for a round that was lost. The round of a takeover may end undecided: a
// frame that waited for a hello is dropped with the round.
func (k *caller) checkRound() {
	v := k.attempt.Verdict()
	open := slices.ContainsFunc(v.Outcomes, func(b client.Outcome) bool { return b.Response == client.ResponsePending })
	if !k.resumes() || v.Reason != client.ReasonUndecided || !open {
		k.checkVerdict()
	}
}

// checkVerdict demands that a caller is told a reason that the nodes' answers support, and of no outage
// while a quorum votes.
func (k *caller) checkVerdict() {
	v := k.attempt.Verdict()
	granted, refused, failed, out := 0, 0, 0, 0
	for _, b := range v.Outcomes {
		switch {
		case b.Fault.TemporarilyExcluded():
			out++
		case b.Fault != nil && b.Fault.Kind != client.FaultNotSubscribed:
			failed++
		case b.Response == client.ResponseYes:
			granted++
		case b.Response != client.ResponseNone && b.Response != client.ResponseFree:
			refused++
		}
	}
	spare, sound := k.cfg.Nodes-k.cfg.Quorum, false
	switch v.Reason {
	case client.ReasonFatal:
		sound = k.attempt.Request().TTL > k.cfg.MaxTTL
	case client.ReasonLate:
		sound = failed > 0 && granted < k.cfg.Quorum && !k.cfg.Minority
	case client.ReasonOutage:
		sound = failed > spare && !k.cfg.Minority
		if k.resumes() { // a node without the lease has no vote for its takeover
			sound = failed > 0 && failed+refused > spare
		}
	case client.ReasonQuarantine:
		sound = out > 0 && (failed+out > spare || k.resumes() && granted < k.cfg.Quorum)
	case client.ReasonHeld, client.ReasonContended, client.ReasonGone:
		sound = k.attempt.Position() >= 0 && failed+out <= spare || refused+out > 0 && granted < k.cfg.Quorum
	}
	if v.Paused && !k.cfg.bestEffort(k.index) {
		k.violation("verdict: %s is paused in the checked mode", short(k.attempt.ID()))
	}
	if !sound {
		k.violation("verdict: %s is told %q: %d granted, %d refused, %d failed, %d out",
			short(k.attempt.ID()), reasonNames[v.Reason], granted, refused, failed, out)
	}
}
