package backend_test

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"example.com/redlock/backend"
)

// Whichever of several errors it is that says so.
func TestMayBeHeldLooksAtEveryError(t *testing.T) {
	gone := &backend.QuorumError{Op: "release", Name: "a", Reasons: []error{backend.ErrLost}}
	left := &backend.QuorumError{Op: "release", Name: "b", Reasons: []error{backend.ErrNoQuorum}, MayRemain: true}
	for _, c := range []struct {
		err  error
		want bool
	}{
		{nil, false},
		{backend.ErrNoQuorum, false},
		{gone, false},
		{left, true},
		{fmt.Errorf("a job: %w", left), true},
		{fmt.Errorf("a job: %w", gone), false},
		{errors.Join(gone, left), true},
		{errors.Join(errors.New("another"), fmt.Errorf("a job: %w", errors.Join(gone, left))), true},
		{&backend.QuorumError{Op: "extend", Name: "b", Reasons: []error{left}}, true},
		{errors.Join(gone, gone), false},
	} {
		if got := backend.MayBeHeld(c.err); got != c.want {
			t.Errorf("%v: %v, want %v", c.err, got, c.want)
		}
	}
}

func TestAnErrorGivesEachCauseOnce(t *testing.T) {
	replica := &backend.UnfitError{Reason: backend.UnfitReplica, Text: "server is a replica"}
	for want, c := range map[string]struct{ reason, atNodes error }{
		"node unfit: server is a replica (a, b failed)": {replica, replica},
		"context deadline exceeded: 1 of 3 nodes granted, need 2 (a, b failed, context deadline exceeded)": {
			context.DeadlineExceeded, context.DeadlineExceeded,
		},
	} {
		err := &backend.QuorumError{Op: "acquire", Need: 2, Reasons: []error{c.reason}, Votes: []backend.Vote{
			{Node: "a", Outcome: backend.OutcomeFailed, Err: c.atNodes},
			{Node: "b", Outcome: backend.OutcomeFailed, Err: c.atNodes},
			{Node: "c", Outcome: backend.OutcomeGranted},
		}}
		if got := err.Error(); got != "redlock: acquire: "+want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
