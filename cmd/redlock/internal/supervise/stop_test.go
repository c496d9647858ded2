//go:build linux

package supervise

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/exit"
)

// firstLogged is a log handler that keeps the time at which each message first came.
type firstLogged struct {
	slog.Handler
	times map[string]time.Time
}

func (h firstLogged) Enabled(context.Context, slog.Level) bool { return true }

func (h firstLogged) Handle(_ context.Context, r slog.Record) error {
	if _, seen := h.times[r.Message]; !seen {
		h.times[r.Message] = r.Time
	}
	return nil
}

// endlessChild returns a command that never reports its end. It has no processes, so that it can
// be supervised under a fake clock.
func endlessChild(t *testing.T) *child {
	link, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { link.Close() })
	return &child{processTree: newProcessTree(-1), guardian: os.Getpid(), link: link}
}

// The supervisor logs "stopping" as it sends TERM, and "killed" as it sends KILL.
func TestWhenTERMAndKILLAreSent(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		validity, grace time.Duration
		lostAt, stopAt  time.Duration // 0: never
		mixed           bool
		term, kill      time.Duration
	}{
		"not renewed":          {validity: 4000 * ms, grace: 800 * ms, term: 3200 * ms, kill: 3900 * ms},
		"mixed":                {validity: 4000 * ms, grace: 800 * ms, mixed: true, term: 3200 * ms, kill: 3900 * ms},
		"without a grace":      {validity: 4000 * ms, term: 3990 * ms, kill: 3990 * ms},
		"lost early":           {validity: 4000 * ms, grace: 800 * ms, lostAt: 1000 * ms, term: 1000 * ms, kill: 1800 * ms},
		"expired already":      {grace: 800 * ms},
		"max hold":             {validity: time.Minute, grace: 500 * ms, stopAt: 2000 * ms, term: 2000 * ms, kill: 2500 * ms},
		"max hold near expiry": {validity: 4000 * ms, grace: 800 * ms, stopAt: 3150 * ms, term: 3150 * ms, kill: 3900 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begin := time.Now()
				ctx, cancel := context.WithTimeoutCause(t.Context(), cmp.Or(c.lostAt, c.validity), redlock.ErrLost)
				defer cancel()
				log := firstLogged{slog.DiscardHandler, map[string]time.Time{}}
				job := Job{Lease: fixedLease{ctx, begin.Add(c.validity)}, Grace: c.grace, KillMixed: c.mixed, Log: slog.New(log)}
				if c.stopAt > 0 {
					job.StopAt = begin.Add(c.stopAt)
				}
				s := &Supervisor{job: job, child: endlessChild(t)}
				if _, err := s.Wait(); !errors.Is(err, redlock.ErrLost) {
					t.Errorf("got %v, want the loss of the lease, which the command has outlived", err)
				}
				if term, kill := log.times["stopping"].Sub(begin), log.times["killed"].Sub(begin); term != c.term || kill != c.kill {
					t.Errorf("TERM at %v and KILL at %v, want %v and %v", term, kill, c.term, c.kill)
				}
			})
		})
	}
}

// failingLease is a lease whose Extend returns err.
type failingLease struct {
	fixedLease
	err error
}

func (l failingLease) Extend(context.Context) error { return l.err }

func TestTheLeaseExplainsWhyItWasNotRenewed(t *testing.T) {
	denied := &redlock.QuorumError{Reasons: []error{redlock.ErrNotPermitted}, Votes: []redlock.Vote{{Node: "a", Err: errors.New("NOPERM")}}}
	for name, c := range map[string]struct {
		validity time.Duration
		extend   error
		want     string
	}{
		// After a suspension, the supervisor may notice the expiry before the lease does.
		"expired":       {-time.Second, fmt.Errorf("%w: suspended", redlock.ErrLost), "lease lost: suspended"},
		"denied":        {4 * time.Second, denied, "lease lost: it could not be renewed: a: NOPERM"},
		"no answer yet": {4 * time.Second, context.DeadlineExceeded, "lease lost: it could not be renewed in time"},
		"recovered":     {4 * time.Second, nil, "lease lost: it could not be renewed in time"},
	} {
		synctest.Test(t, func(t *testing.T) {
			lease := failingLease{fixedLease{t.Context(), time.Now().Add(c.validity)}, c.extend}
			job := Job{Lease: lease, Grace: time.Second, Log: slog.New(slog.DiscardHandler)}
			s := &Supervisor{job: job, child: endlessChild(t)}
			if _, err := s.Wait(); exit.Code(err) != 79 || !strings.HasSuffix(err.Error(), c.want) {
				t.Errorf("%s: got %q with the exit code %d, want %q and 79", name, err, exit.Code(err), c.want)
			}
		})
	}
}
