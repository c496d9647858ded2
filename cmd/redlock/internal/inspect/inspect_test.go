package inspect

import (
	"errors"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/environ"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/fence"
	"example.com/redlock/locktest"
)

func TestANameIsFreeOnlyIfEnoughNodesCanTell(t *testing.T) {
	t.Parallel()
	free := redlock.Vote{Outcome: backend.OutcomeRefused}
	taken := redlock.Vote{Outcome: backend.OutcomeRefused, Holder: "h"}
	silent := redlock.Vote{Outcome: backend.OutcomeSilent}
	for _, c := range []struct {
		votes                []redlock.Vote
		held                 bool
		unsure, quorum, code int
	}{
		{votes: []redlock.Vote{free, free, silent}, unsure: 1, code: 0},
		{votes: []redlock.Vote{taken, free, free}, code: 0},
		{votes: []redlock.Vote{taken, free, silent}, unsure: 1, code: 69},
		{votes: []redlock.Vote{taken, free, silent}, unsure: 1, quorum: 3, code: 0},
		{votes: []redlock.Vote{taken, taken, free}, held: true, code: 75},
	} {
		lock := Lock{Status: redlock.Status{Held: c.held, Votes: c.votes}, Unsure: c.unsure, quorum: c.quorum}
		if err := lock.CheckFree(); exit.Code(err) != c.code {
			t.Errorf("%+v: CheckFree returned %v, want exit code %d", c, err, c.code)
		}
	}
}

func TestNewNodesAreNotUsable(t *testing.T) {
	t.Parallel()
	declared, blank := redlock.NodeState{Standing: "declared", HasRecords: true}, redlock.NodeState{Standing: "new"}
	check := func(nodes ...redlock.NodeState) error { return Inspector{}.CheckUsable(t.Context(), nodes) }
	if err := check(declared, declared, blank); err != nil {
		t.Errorf("one blank node of three gave %v, want no error", err)
	}
	if err := check(declared, blank, blank); !errors.Is(err, redlock.ErrNoQuorum) || errors.Is(err, redlock.ErrUndeclared) {
		t.Errorf("two blank nodes of three gave %v, want ErrNoQuorum without ErrUndeclared", err)
	}
	if err := check(blank, blank, blank); !errors.Is(err, redlock.ErrUndeclared) {
		t.Errorf("three blank nodes gave %v, want ErrUndeclared", err)
	}
}

func TestCheckOuterAsksTheNodes(t *testing.T) {
	t.Parallel()
	lk, _ := locktest.New(t, 1, &redlock.Options{NodeTimeout: 5 * time.Second, TTL: 30 * time.Second})
	lease, err := lk.Acquire(t.Context(), "n", nil)
	if err != nil {
		t.Fatal(err)
	}
	check := func(token fence.Token) error {
		return Inspector{Locker: lk}.CheckOuter(t.Context(), "n", []environ.OuterLease{{Name: "n", Token: token}})
	}
	if err := check(lease.Token()); !errors.Is(err, exit.ErrUsage) {
		t.Errorf("under the lease, CheckOuter returned %v, want ErrUsage", err)
	}
	if err := check(lease.Token() - 1); err != nil {
		t.Errorf("under an earlier lease, CheckOuter returned %v, want no error", err)
	}
	if err := lease.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := check(lease.Token()); err != nil {
		t.Errorf("after the release, CheckOuter returned %v, want no error", err)
	}
}
