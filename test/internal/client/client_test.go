package client

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"example.com/redlock/test/internal/history"
)

// deadlocked is a lock that never returns.
type deadlocked struct{}

func (deadlocked) Acquire(context.Context, Request) (Lease, error) { select {} }

func TestMain(m *testing.M) {
	Main(map[Kind]Opener{
		"deadlocked": func(context.Context, Target, Config) (Lock, error) { return deadlocked{}, nil },
	})
	os.Exit(m.Run())
}

func TestALockThatHangsIsAnError(t *testing.T) {
	p, err := Start(Spec{Actor: "A", Dir: t.TempDir(), Config: Config{Kind: "deadlocked", TTL: time.Second}})
	if err != nil {
		t.Fatal(err)
	}
	p.answerLimit = time.Millisecond
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := p.Acquire(ctx, 1, Request{}); !errors.Is(err, ErrGone) {
		t.Errorf("Acquire: got %v, want ErrGone", err)
	}
	if err := p.Kill(); err == nil || !strings.Contains(err.Error(), "hung") {
		t.Errorf("Kill: %v", err)
	}
}

// overdue is a lease whose deadline has passed, as it is found after a suspension.
type overdue struct {
	naiveLease
	ctx context.Context
}

func (l overdue) Context() context.Context { return l.ctx }

func TestOnlyALeaseThatRanOutIsHeldUntilItsDeadline(t *testing.T) {
	for cause, want := range map[string]history.Kind{
		"lease lost: not renewed in time": history.Valid,
		"lease lost: broken":              history.Lost,
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		cancel(errors.New(cause))
		var recorded []history.Kind
		c := newCall(func(e history.Event) { recorded = append(recorded, e.Kind) })
		c.lease = overdue{naiveLease{deadline: time.Now()}, ctx}
		if c.check() || recorded[0] != want {
			t.Errorf("%s: check recorded %v, want it to fail and record %v first", cause, recorded, want)
		}
	}
}
