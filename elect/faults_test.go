package elect_test

import (
	"context"
	"errors"
	"log"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testutil/testaid"
)

// faultyBackend injects faults that the nodes of locktest cannot simulate.
type faultyBackend struct {
	engine.Backend
	// refusals is how many more calls of Acquire fail with ErrNotPermitted. As on etcd and ZooKeeper, the
	// error does not match ErrUnfit.
	refusals atomic.Int32
	// suspended simulates a process that has just resumed: its leases are past their deadline, but no timer
	// has fired yet.
	suspended atomic.Bool
}

func (b *faultyBackend) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	if b.refusals.Add(-1) >= 0 {
		return nil, redlock.ErrNotPermitted
	}
	lease, err := b.Backend.Acquire(ctx, r)
	if err != nil {
		return nil, err
	}
	return suspendableLease{lease, &b.suspended}, nil
}

type suspendableLease struct {
	contract.Lease
	suspended *atomic.Bool
}

func (l suspendableLease) Validity(now monotime.Instant) (monotime.Instant, error) {
	if l.suspended.Load() {
		now = now.Add(time.Hour)
	}
	return l.Lease.Validity(now)
}

func newFaultyCandidate(t *testing.T) (*elect.Candidate, *faultyBackend) {
	healthy, err := quorum.New([]quorum.Node{memnode.New("n").Client()}, &quorum.Config{BestEffort: true})
	if err != nil {
		t.Fatal(err)
	}
	b := &faultyBackend{Backend: healthy}
	lk, err := hidden.NewLocker(b, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lk.Close(context.Background()) })
	return elect.New(lk, "x", nil), b
}

func untilTermEnds(ctx context.Context, _ *redlock.Lease) error {
	<-ctx.Done()
	return nil
}

func TestATermEndsAtTheDeadlineBeforeItsContextIsCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		candidate, b := newFaultyCandidate(t)
		go candidate.Run(t.Context(), untilTermEnds)
		time.Sleep(time.Minute)
		if !candidate.IsLeader() {
			t.Fatal("IsLeader = false for the only candidate, want true")
		}
		b.suspended.Store(true)
		time.Sleep(time.Second)
		if candidate.IsLeader() || candidate.Leader() != "" {
			t.Errorf("at the deadline: IsLeader = %v, Leader = %q; want no leader", candidate.IsLeader(), candidate.Leader())
		}
	})
}

func TestErrNotPermittedIsRetriedOnlyAfterALeaderWasSeen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged testaid.Buffer
		defer log.SetOutput(log.Writer())
		log.SetOutput(&logged) // slog.Default() writes through package log
		candidate, b := newFaultyCandidate(t)
		b.refusals.Store(1)
		if err := candidate.Run(t.Context(), untilTermEnds); !errors.Is(err, redlock.ErrNotPermitted) {
			t.Fatalf("first Run = %v, want ErrNotPermitted", err)
		}

		go candidate.Run(t.Context(), untilTermEnds)
		time.Sleep(time.Minute)
		for round := 1; round <= 2; round++ {
			b.refusals.Store(22)
			candidate.StepDown()
			time.Sleep(59 * time.Second)
			if candidate.IsLeader() {
				t.Error("the candidate used up 22 refusals in 59 s, want a back-off that grows to 3 s")
			}
			time.Sleep(70 * time.Second)
			if !candidate.IsLeader() || strings.Count(logged.String(), "denied access to this candidate") != round {
				t.Fatalf("round %d: IsLeader = %v, want true and one logged refusal per round; log:\n%s", round, candidate.IsLeader(), &logged)
			}
		}
	})
}
