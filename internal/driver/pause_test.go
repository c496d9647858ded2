package driver_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/cmdline"
	"example.com/redlock/internal/shared/lockerr"
)

// pause is longer than ConnectWait, and no multiple of the interval of polls.
const pause = 30*time.Second + 300*time.Millisecond

// pausingStore refuses tries and Nodes until its pause ends.
type pausingStore struct {
	driver.Store
	mu  sync.Mutex // guards end
	end time.Time
}

func (s *pausingStore) Init(context.Context) []backend.NodeState {
	return []backend.NodeState{{Node: s.Name(), Standing: backend.StandingNew}}
}

func (s *pausingStore) EndPause(context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.end = time.Now()
	return nil
}

func (s *pausingStore) refuse(_ context.Context, arrive func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if left := time.Until(s.end); left > 0 {
		return &driver.PausedError{Left: left, Why: "it is new", Advice: cmdline.Writer{}.Init("--force")}
	}
	return arrive()
}

// paused runs test on a store whose pause has just begun.
func paused(t *testing.T, o redlock.Options, test func(*fixture)) {
	run(t, func(f *fixture) {
		s := &pausingStore{Store: f.store, end: time.Now().Add(pause)}
		config, err := driver.Configure(&o)
		f.is(err, nil)
		f.b = driver.New(s, config)
		f.next(always, "Try", s.refuse)
		f.next(always, "Nodes", s.refuse)
		test(f)
	})
}

var quiet = redlock.Options{Logger: slog.New(slog.DiscardHandler)}

func TestInitWaitsForAPauseAndLogsTheTimeLeft(t *testing.T) {
	var log strings.Builder
	paused(t, redlock.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}, func(f *fixture) {
		ctx, cancel := context.WithTimeout(f.Context(), 5*time.Second)
		defer cancel()
		err := f.init(ctx)
		f.is(err, lockerr.ErrQuarantined)
		f.is(err, context.DeadlineExceeded)

		state := f.b.Init(f.Context(), backend.InitOptions{})[0]
		f.is(state.Err, nil)
		f.equal("standing", state.Standing, backend.StandingNew)
		f.took(pause, pause)
	})
	for _, want := range []string{`remaining=25s advice="it is new; run: redlock init --force"`, "remaining=15s\n"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("log = %q, want %q in it", &log, want)
		}
	}
}

func TestEvenACallerWithNoWaitWaitsForAPause(t *testing.T) {
	paused(t, quiet, func(f *fixture) {
		var first backend.Wait
		f.request.NoWait = true
		f.request.OnWait = func(w backend.Wait) {
			if first.Err == nil {
				first = w
			}
		}
		f.acquire()
		f.took(pause, pause)
		f.equal("tries", f.sent("Try"), 32)
		f.is(first.Err, lockerr.ErrQuarantined)
		f.equal("the time left at first", first.Remaining, pause)
	})
}

func TestWaitAndFailFastBoundThePause(t *testing.T) {
	paused(t, quiet, func(f *fixture) {
		f.request.Wait = 2 * time.Second
		f.refused(f.Context(), lockerr.ErrQuarantined)
		f.took(2*time.Second, 2*time.Second)
	})
	paused(t, redlock.Options{FailFast: true}, func(f *fixture) {
		f.refused(f.Context(), lockerr.ErrQuarantined)
		state := f.b.Init(f.Context(), backend.InitOptions{})[0]
		f.equal("standing", state.Standing, backend.StandingQuarantined)
		f.equal("time left", state.Left, pause)
		f.took(0, 0)
	})
}

func TestForceEndsThePauseOfAWaiter(t *testing.T) {
	paused(t, quiet, func(f *fixture) {
		time.AfterFunc(1500*time.Millisecond, func() {
			f.equal("the error of Init", f.b.Init(f.Context(), backend.InitOptions{Force: true})[0].Err, nil)
		})
		f.acquire()
		f.took(2*time.Second, 2*time.Second)
	})
}
