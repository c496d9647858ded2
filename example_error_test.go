package redlock_test

import (
	"errors"
	"fmt"

	"example.com/redlock"
)

// A QuorumError says what happened, why, and which nodes were in the way.
func ExampleQuorumError() {
	var err error = &redlock.QuorumError{
		Op: "acquire", Name: "nightly", Need: 2,
		Votes: []redlock.Vote{
			{Node: "a:6379/0", Outcome: redlock.OutcomeGranted},
			{Node: "b:6379/0", Outcome: redlock.OutcomeRefused, Owner: "host-b"},
			{Node: "c:6379/0", Outcome: redlock.OutcomeSilent},
		},
		Reasons:   []error{redlock.ErrNoQuorum},
		MayRemain: true,
	}
	fmt.Println(err)
	fmt.Println("no quorum:", errors.Is(err, redlock.ErrNoQuorum))
	fmt.Println("a key may remain:", redlock.MayBeHeld(err))
	// Output:
	// redlock: acquire "nightly": no quorum: 1 of 3 nodes granted, need 2 (b:6379/0 refused, held by "host-b"; c:6379/0 silent)
	// no quorum: true
	// a key may remain: true
}
