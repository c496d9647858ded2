package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

// checkKeys checks that no other program has written the service's own keys.
func checkKeys(f *facts, n *nodeFacts) backend.Finding {
	if n.examErr != nil {
		return unknown
	}
	keys, odd := n.keys(f), n.exam.WrongType
	if n.isMaster() && isForeignGuard(n.last.reply.Guard) {
		odd = append(slices.Clone(odd), keys.Guard())
	}
	if len(odd) > 0 {
		remove := "DEL the key"
		if slices.Contains(odd, keys.Counters()) || slices.Contains(odd, keys.CountersV1()) {
			// With its guard, the node would vote without knowing its tokens.
			remove += " together with " + keys.Guard()
		}
		v := failed(fmt.Errorf("%w: %s", backend.ErrForeignKey, strings.Join(odd, ", ")),
			"find out who writes there, give the locks a server or database of their own, and "+remove+"; the node then sits out a quarantine")
		if n.answered() && slices.Equal(odd, []string{keys.Quarantine()}) {
			// The node votes, until it needs that key for a quarantine.
			v.Severity = backend.SeverityWarning
			v.Err = nil
		}
		return v
	}
	return passed("guard, quarantine and counters are as they should be")
}

// isForeignGuard reports whether another program has written the key of the guard.
func isForeignGuard(guard string) bool {
	_, ours := protocol.ParseGuard(guard)
	return guard != "" && !ours && membership.UpgradedConf(guard) == nil
}

// checkConfiguration checks that the node has this client's configuration.
func checkConfiguration(f *facts, n *nodeFacts) backend.Finding {
	switch n.standing() {
	case "", protocol.StandingNew:
		return unknown
	case protocol.StandingMismatch:
		err := f.Reassess(f.Mismatch(n.last.reply.Guard))
		if membership.NeedsUpgrade(err) {
			return failed(err, remedyOf(err, ""))
		}
		if membership.IsOutdated(err) {
			return failed(err, "a change of configuration has passed the node by: run redlock init --reconfigure again")
		}
		if m := new(backend.MismatchError); errors.As(err, &m) && m.Cluster != "" {
			v := failed(err, fmt.Sprintf("if they are the same servers, add --cluster %s (in Go: Options.Cluster)", m.Cluster))
			v.Text = m.Text
			return v
		}
		return failed(err, remedyOf(err, "give all clients of these nodes the same list, quorum, max-ttl and kind of keys")+
			"; only to change the nodes instead: redlock init --reconfigure, which stops all locks for at least 1.5 times the larger max-ttl")
	}
	if n.blank {
		return unknown
	}
	if protocol.Heeded(n.last.reply.Guard).Conf == protocol.NoConf {
		return passed("none is stored, and best effort needs none")
	}
	return passed("the same as this client's")
}

// checkDeclared checks that the node is not blank.
func checkDeclared(f *facts, n *nodeFacts) backend.Finding {
	switch n.standing() {
	case "":
		return unknown
	case protocol.StandingNew:
		e := &membership.QuarantinedError{Why: membership.WhyBlank, Left: f.quarantineTime(n, f.othersConfigured(n))}
		if f.othersConfigured(n) {
			e.Why = membership.WhyLost
		}
		return failed(e, f.blankRemedy(n))
	}
	return passed("the node has been declared")
}

// othersConfigured reports whether a node other than n has our configuration.
func (f *facts) othersConfigured(n *nodeFacts) bool {
	return slices.ContainsFunc(f.nodes, func(o *nodeFacts) bool {
		s := o.standing()
		v1 := s == protocol.StandingMismatch && membership.NeedsUpgrade(f.Mismatch(o.last.reply.Guard))
		ours := v1 || s == protocol.StandingOK || s == protocol.StandingDurable || s == protocol.StandingQuarantined
		return o != n && !o.blank && ours
	})
}

const (
	remedyWait = "wait: the node votes with the first lock that is asked for after that time; " +
		"if nobody can hold a lock, redlock init --force ends the wait; " + membership.OrBestEffort
	remedyDeclare = "if it has never held locks: redlock init"
)

const remedyVerifyDurable = "let the user run CONFIG GET (+config|get), or run redlock init as one who may: then the node votes"

// blankRemedy returns the advice for a node without a configuration.
func (f *facts) blankRemedy(n *nodeFacts) string {
	if f.othersConfigured(n) {
		return "other nodes are in use, so this one has lost its data, or is new among them: " + remedyWait
	}
	return remedyDeclare + "; if it has lost its data: " + remedyWait
}

// checkQuarantine checks that the node is not in quarantine, and will not begin one when it is
// used.
func checkQuarantine(f *facts, n *nodeFacts) backend.Finding {
	if f.BestEffort {
		return checkReconfigured(n)
	}
	switch n.standing() {
	case protocol.StandingOK:
		return passed("none: the node has forgotten nothing")
	case protocol.StandingDurable:
		if n.examErr != nil {
			return unknown
		}
		why := membership.WhyNotDurable(n.exam)
		if errors.Is(why, backend.ErrNotPermitted) {
			return failed(why, remedyVerifyDurable)
		}
		if why != nil {
			q := &membership.QuarantinedError{Why: membership.WhyRestarted, Left: f.quarantineTime(n, true)}
			return failed(fmt.Errorf("%w from when the first client uses it: it is marked as durable, but is not (%w)", q, why), remedyWait)
		}
		return passed("none: the node restarted, and is durable")
	case protocol.StandingQuarantined:
		return f.quarantineFinding(n)
	}
	return unknown
}

// quarantineFinding returns the finding for a node in quarantine, with the remedy for its cause.
func (f *facts) quarantineFinding(n *nodeFacts) backend.Finding {
	remedy := remedyWait
	switch {
	case n.fenced:
		remedy = "if the change was interrupted, run redlock init --reconfigure again with the same flags; " +
			"if it was completed, this node was left behind: use the new list"
	case n.blank:
		remedy = f.blankRemedy(n)
	case n.left == 0 && f.CounterOnly:
		remedy = "too few nodes know the latest tokens, and counter-only is set: repair the other nodes"
	}
	v := failed(n.quarantined, remedy)
	if n.last.reply.Changed {
		v.Text += " from when the first client uses it"
	}
	return v
}

// checkReconfigured reports the only quarantine that best effort respects: that after a change of
// configuration.
func checkReconfigured(n *nodeFacts) backend.Finding {
	if n.standing() != protocol.StandingQuarantined {
		return unknown
	}
	return failed(n.member.Judge(n.last.reply), "run doctor without best effort")
}

// checkCounters warns if the node's floor rests on its clock.
func checkCounters(f *facts, n *nodeFacts) backend.Finding {
	switch {
	case n.standing() != protocol.StandingOK:
		return unknown
	case n.last.reply.ByClock:
		keys := n.keys(f)
		shown, _ := protocol.ParseGuard(n.last.reply.Guard)
		return backend.Finding{
			Severity: backend.SeverityWarning,
			Text:     "the node lost its counters, and too few others knew the latest tokens: their order depends on the node's clock",
			Remedy: fmt.Sprintf("if no gate checks your tokens, or the floor, %d, is above every token that your gates have seen, the order is right: DEL %s; "+
				"if not, first put a larger number in its place in the key %s (GET, SET)", shown.Floor, keys.ByClock(), keys.Guard()),
		}
	}
	return passed("they are complete")
}
