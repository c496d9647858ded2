package inspect

import (
	"errors"

	"example.com/redlock"
	"example.com/redlock/internal/shared/nodetext"
)

// ServerState names the state of a server for people, such as "ready" or "paused for 37 s".
func ServerState(n redlock.NodeState) string {
	switch {
	case Votes(n):
		return "ready"
	case UsedWithBestEffort(n):
		return "--best-effort is missing"
	case n.Standing == redlock.StandingNew && !n.HasRecords && !n.HasEvicted:
		return "not initialised"
	case n.Left > 0:
		return "paused for " + nodetext.Pause(n.Left)
	case n.Standing == redlock.StandingNew, errors.Is(n.Err, redlock.ErrQuarantined):
		return "paused"
	case n.Standing == redlock.StandingUnreachable:
		return "unreachable"
	case errors.Is(n.Err, redlock.ErrMismatch):
		return "configured differently"
	}
	return "not usable"
}

// ServerFault names the only Redis server, and says briefly why it grants no lock.
func ServerFault(n redlock.NodeState) string {
	if n.Err == nil || UsedWithBestEffort(n) || errors.Is(n.Err, redlock.ErrQuarantined) {
		return n.Node + ": " + ServerState(n)
	}
	return n.Node + ": " + Fault(n, nil)
}
