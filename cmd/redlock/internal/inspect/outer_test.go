package inspect

import (
	"errors"
	"fmt"
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/environ"
)

// Leftover keys do not count as a lease, unless unresponsive nodes may have the remaining keys.
func TestOuterLeaseOnSomeNodes(t *testing.T) {
	t.Parallel()
	has := redlock.Vote{Outcome: backend.OutcomeRefused, Holder: "h"}
	free := redlock.Vote{Outcome: backend.OutcomeRefused}
	silent := redlock.Vote{Outcome: backend.OutcomeSilent, Err: errors.New("no answer")}
	for _, c := range []struct {
		votes []redlock.Vote
		holds bool
	}{
		{[]redlock.Vote{has, free, free}, false},
		{[]redlock.Vote{has, free, silent}, true},
	} {
		st := redlock.Status{Partial: true, Token: 7, Votes: c.votes}
		if got := mayHold(environ.OuterLease{Name: "n", Token: 7}, st); got != c.holds {
			t.Errorf("with the votes %s, mayHold() = %t, want %t", fmt.Sprint(c.votes), got, c.holds)
		}
	}
}
