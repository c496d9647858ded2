package elect

import (
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
)

func TestErrUnfitIsFinalOnlyBeforeALeaderWasSeen(t *testing.T) {
	for _, c := range []struct {
		reason           backend.UnfitReason
		sawLeader, final bool
	}{
		{backend.UnfitVersion, false, true},
		{backend.UnfitVersion, true, false},
		{backend.UnfitReplica, false, false},
		{backend.UnfitEviction, false, false},
		{backend.UnfitPermission, false, true},
		{backend.UnfitPermission, true, false},
	} {
		err := &redlock.QuorumError{Reasons: []error{&redlock.UnfitError{Reason: c.reason}}}
		if got := (&Candidate{sawLeader: c.sawLeader}).isFinal(err); got != c.final {
			t.Errorf("reason %v, sawLeader %v: isFinal = %v, want %v", c.reason, c.sawLeader, got, c.final)
		}
	}
}
