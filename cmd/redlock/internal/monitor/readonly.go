package monitor

import (
	"errors"
	"slices"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/inspect"
)

// readOnly reports whether the monitor's user may list locks, but not acquire any. That says nothing
// about the clients, which may have another user. With a wrong password the list fails too.
func (s state) readOnly() bool {
	denied := slices.ContainsFunc(s.health.nodes, func(n redlock.NodeState) bool { return isDenial(n.Err) })
	return denied && !slices.ContainsFunc(s.health.nodes, inspect.Votes) && s.listing.err == nil
}

// onlyReads reports whether n answers, and cannot be checked because the monitor's user is read-only.
func (s state) onlyReads(n redlock.NodeState) bool { return isDenial(n.Err) && s.readOnly() }

// isDenial reports whether err is about the user, rather than the server.
func isDenial(err error) bool {
	var role interface{ ReadOnlyRole() }
	return errors.Is(err, redlock.ErrNotPermitted) || errors.As(err, &role)
}

// readOnlyVerdict is the verdict while readOnly is true.
var readOnlyVerdict = verdict{
	Level:    levelHint,
	Headline: "The store answers, but the monitor has read-only access.",
	Details: []string{
		"The monitor's user lacks permission to acquire a lock, so it cannot tell whether other users can.",
		"For a full check, give it the same permissions as your clients.",
	},
	spare: spareUnknown,
}
