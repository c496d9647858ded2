package admin

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/shared/lists"
)

// checkNodes says how many nodes may fail, with a hint if more could.
func checkNodes(f *facts, _ []backend.Vote) backend.Finding {
	n, q := len(f.nodes), f.Conf.Q
	v := passed("%d, quorum %d: up to %d may fail", n, q, n-q)
	switch {
	case f.Single():
		return passed("one server: no lock can be acquired while it is down")
	case q > client.Majority(n):
		v.Text += fmt.Sprintf("; the quorum is more than the majority, so that %d may lose their data", max(2*q-n-1, 0))
		return withSeverity(v, backend.SeverityHint, "nothing, if this is intended; a larger quorum tolerates fewer unavailable nodes")
	case n%2 == 0:
		v.Text += ", no more than with one node fewer"
		return withSeverity(v, backend.SeverityHint, "nothing, unless you change the list of nodes anyway (docs/operations.md#changing-the-configuration)")
	}
	return v
}

// checkBestEffort reminds the user of what best effort gives up.
func checkBestEffort(f *facts, _ []backend.Vote) backend.Finding {
	if !f.BestEffort {
		return unknown
	}
	v := passed("there is no quarantine: %s (docs/redis.md lists them)", membership.BestEffortTerms)
	return withSeverity(v, backend.SeverityHint, "nothing, if a second holder only wastes work or is stopped by a gate; otherwise use the checked mode (docs/operations.md#switching-modes)")
}

// checkLeases warns of locks whose key never expires.
func checkLeases(f *facts, _ []backend.Vote) backend.Finding {
	const shown = 3
	var unread []string // the nodes for which no other check says why
	read := 0
	for i, n := range f.nodes {
		switch err := f.listed[i].failed; {
		case err == nil:
			read++
		case n.answered() && !membership.IsRefusal(err):
			unread = append(unread, n.name)
		}
	}
	incomplete := func(text string) backend.Finding {
		return suggesting(backend.Finding{Severity: backend.SeverityHint, Text: text}, f.Commands.List().After("to check every key, "))
	}
	switch {
	case len(f.withoutTTL) > 0:
		names := lists.Map(f.withoutTTL[:min(len(f.withoutTTL), shown)], strconv.Quote)
		if more := len(f.withoutTTL) - shown; more > 0 {
			names = append(names, fmt.Sprintf("%d more", more))
		}
		v := passed("these locks have a key without a TTL, which never expires: %s", strings.Join(names, ", "))
		v.Severity = backend.SeverityWarning
		return suggesting(v, f.Commands.List().After("to see what to do about each lock, "))
	case len(unread) > 0:
		return incomplete("the search for keys without a TTL did not finish on " + strings.Join(unread, ", "))
	case read < f.Conf.Q:
		return unknown
	case slices.ContainsFunc(f.listed, func(s *listedNode) bool { return s.truncated }):
		return incomplete("the database is large, so only a sample of it was checked for keys without a TTL")
	case read < len(f.nodes):
		return passed("every key that could be read has a TTL")
	}
	return passed("every key has a TTL")
}

// checkVotes checks that a quorum of nodes votes.
func checkVotes(f *facts, votes []backend.Vote) backend.Finding {
	voting := countOutcome(votes, backend.OutcomeGranted)
	switch {
	case voting < f.Conf.Q && f.InUse():
		return withSeverity(passed("for now, only best-effort clients can acquire locks"), backend.SeverityFailure, "see above")
	case f.Single() && voting == 0:
		return withSeverity(passed("no lock can be acquired"), backend.SeverityFailure, "see above")
	case f.Single():
		return passed("locks can be acquired")
	}
	v := passed("%d of %d nodes vote, %d are needed", voting, len(votes), f.Conf.Q)
	if voting < f.Conf.Q {
		return withSeverity(v, backend.SeverityFailure, "repair the nodes above: until then no lock can be acquired")
	}
	return v
}
