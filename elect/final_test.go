package elect

import (
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
)

func TestAnUnfitStoreEndsOnlyARunThatItNeverServed(t *testing.T) {
	for _, c := range []struct {
		reason        backend.UnfitReason
		served, final bool
	}{
		{backend.UnfitVersion, false, true},
		{backend.UnfitVersion, true, false},
		{backend.UnfitReplica, false, false},
		{backend.UnfitEviction, false, false},
		{backend.UnfitPermission, false, true},
		{backend.UnfitPermission, true, false},
	} {
		err := &redlock.QuorumError{Reasons: []error{&redlock.UnfitError{Reason: c.reason}}}
		if got := (&Candidate{served: c.served}).isFinal(err); got != c.final {
			t.Errorf("%+v: %v", c, got)
		}
	}
}
