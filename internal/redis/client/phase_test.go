package client

import "testing"

// The golden tests, the simulator and the explorer rely on this panic to enforce the table of
// transitions. A client in production must never panic there.
func TestOnlyACheckedAttemptPanicsAtAnUnlistedTransition(t *testing.T) {
	for _, check := range []bool{true, false} {
		a := NewAttempt(&Config{CheckTransitions: check}, Request{})
		func() {
			defer func() {
				if panicked := recover() != nil; panicked != check {
					t.Errorf("with CheckTransitions %t, a lease without a round: panicked is %t", check, panicked)
				}
			}()
			a.setPhase(phaseHolding)
		}()
	}
}
