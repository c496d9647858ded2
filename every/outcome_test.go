package every_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

var hourly = each(time.Hour)

func wantTook(t *testing.T, began time.Time, least, most time.Duration) {
	t.Helper()
	if took := time.Since(began); took < least || took > most {
		t.Errorf("it took %v, want %v to %v", took, least, most)
	}
}

func TestASkipWaitsForOneRenewal(t *testing.T) {
	for _, ttl := range []time.Duration{time.Second, 30 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 3, nil)
			mustStart(t, lk, hourly, &every.Options{TTL: ttl})
			time.Sleep(time.Millisecond)
			began := time.Now()
			wantResult(t, service.Open(t, nil), hourly, &every.Options{TTL: ttl}, skips)
			wantTook(t, began, ttl/4, ttl/2)
		})
	}
}

func TestARetryBeforeTheLeaseExpiresFindsTheRunDead(t *testing.T) {
	for retryFailed, want := range map[bool]result{false: unfinished, true: runs} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 3, nil)
			o := &every.Options{RetryFailed: retryFailed}
			kill(t, mustStart(t, lk, hourly, o))
			began := time.Now()
			wantResult(t, service.Open(t, nil), hourly, o, want)
			wantTook(t, began, lk.TTL(), lk.TTL()+3*time.Second)
		})
	}
}

func TestARunThatEndsJustAfterItsPeriodIsJudgedByItsEnd(t *testing.T) {
	for want, end := range map[result]func(*testing.T, *every.Run){skips: finish, unfinished: kill} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			o := &every.Options{TTL: 30 * time.Second}
			time.Sleep(47 * time.Second)
			run := mustStart(t, lk, minutely, o)
			time.AfterFunc(7*time.Second, func() { end(t, run) })
			wantResult(t, service.Open(t, nil), minutely, o, want)
		})
	}
}

func TestARetriedRunThatEndsJustAfterItsPeriodIsJudgedByItsReservation(t *testing.T) {
	fail := func(t *testing.T, r *every.Run) { _ = r.Lease.Release(t.Context()) }
	for want, end := range map[result]func(*testing.T, *every.Run){skips: finish, unfinished: fail} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			o := &every.Options{RetryFailed: true, TTL: 30 * time.Second}
			time.Sleep(45 * time.Second)
			run := mustStart(t, lk, minutely, o)
			time.AfterFunc(5500*time.Millisecond, func() { end(t, run) })
			wantResult(t, service.Open(t, nil), minutely, o, want)
		})
	}
}

func TestAJobThatReleasesItsLeaseAndOutlastsItsPeriodCausesNoAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		other, o := service.Open(t, nil), &every.Options{TTL: 30 * time.Second, OnUnfinished: func(err error) { t.Error(err) }}
		for range 20 {
			next := minutely(time.Now())
			_, _ = every.DoSchedule(t.Context(), lk, "x", minutely, o, func(ctx context.Context, l *redlock.Lease) error {
				wantResult(t, other, minutely, o, skips)
				_ = l.Release(ctx)
				time.Sleep(time.Until(next) - 2*time.Second)
				return nil
			})
			time.Sleep(time.Until(next))
		}
	})
}

func TestABreakLetsAFailedJobRunAgain(t *testing.T) {
	for _, o := range []*every.Options{nil, {RetryFailed: true}} {
		synctest.Test(t, func(t *testing.T) {
			lk, _ := locktest.New(t, 3, nil)
			_ = mustStart(t, lk, hourly, nil).Lease.Release(t.Context())
			wantResult(t, lk, hourly, o, unfinished)
			if err := lk.Break(t.Context(), "x", nil); err != nil {
				t.Fatal(err)
			}
			wantResult(t, lk, hourly, o, runs)
			wantResult(t, lk, hourly, o, skips)
		})
	}
}

func TestANodeThatMissedTheSuccessCausesNoAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		run := mustStart(t, lk, hourly, nil)
		time.Sleep(time.Second)
		service.Nodes[0].Down(true)
		finish(t, run)
		time.Sleep(time.Minute)
		service.Nodes[0].Down(false)
		wantResult(t, service.Open(t, nil), hourly, nil, skips)

		service.Nodes[1].Down(true) // one of the others shows a failure
		if _, err := every.DoSchedule(t.Context(), lk, "x", hourly, nil, succeed); !errors.Is(err, redlock.ErrNoQuorum) {
			t.Errorf("got %v, want ErrNoQuorum while the outcome is not known", err)
		}
	})
}

// The run reclaims its reservation, and must reclaim the record that it has not succeeded too.
func TestTheOutcomeOfARunSurvivesARestartDuringIt(t *testing.T) {
	for _, bestEffort := range []bool{false, true} {
		for want, jobErr := range map[result]error{skips: nil, unfinished: io.EOF} {
			synctest.Test(t, func(t *testing.T) {
				o := &redlock.Options{BestEffort: bestEffort}
				lk, service := locktest.New(t, 1, o)
				_, err := every.DoSchedule(t.Context(), lk, "x", hourly, nil, func(context.Context, *redlock.Lease) error {
					time.Sleep(time.Second)
					service.Nodes[0].Restart(false)
					time.Sleep(20 * time.Second)
					return jobErr
				})
				if err != jobErr {
					t.Errorf("best effort %v: DoSchedule returned %v, want %v", bestEffort, err, jobErr)
				}
				wantResult(t, service.Open(t, o), hourly, nil, want)
			})
		}
	}
}

func TestASuccessDuringABriefOutageIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		run := mustStart(t, lk, hourly, nil)
		service.Nodes[0].Down(true)
		time.AfterFunc(3*time.Second, func() { service.Nodes[0].Down(false) })
		finish(t, run)
		wantResult(t, lk, hourly, nil, skips)
	})
}

func TestOnUnfinishedReportsARunThatDiesAfterTheSkip(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(*testing.T, *every.Run, *locktest.Service)
		want error
	}{
		"success": {func(t *testing.T, r *every.Run, _ *locktest.Service) { finish(t, r) }, nil},
		"hang":    {func(*testing.T, *every.Run, *locktest.Service) {}, nil},
		"success after a restart": {func(t *testing.T, r *every.Run, s *locktest.Service) {
			s.Nodes[0].Restart(false)
			time.Sleep(2 * time.Minute)
			_ = r.Lease.Extend(t.Context())
			finish(t, r)
		}, nil},
		"failure": {func(t *testing.T, r *every.Run, _ *locktest.Service) { _ = r.Lease.Release(t.Context()) }, every.ErrUnfinished},
		"success after the period": {func(t *testing.T, r *every.Run, _ *locktest.Service) {
			time.Sleep(9 * time.Minute)
			finish(t, r)
		}, nil},
		"death after the period": {func(t *testing.T, r *every.Run, _ *locktest.Service) {
			time.Sleep(9 * time.Minute)
			kill(t, r)
		}, every.ErrUnfinished},
		"death":  {func(t *testing.T, r *every.Run, _ *locktest.Service) { kill(t, r) }, every.ErrUnfinished},
		"outage": {func(_ *testing.T, _ *every.Run, s *locktest.Service) { s.Nodes[0].Down(true) }, redlock.ErrNoQuorum},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, service := locktest.New(t, 1, nil)
				schedule, reports := each(10*time.Minute), make(chan error, 2)
				run := mustStart(t, lk, schedule, nil)
				wantResult(t, service.Open(t, nil), schedule, &every.Options{OnUnfinished: func(err error) { reports <- err }}, skips)
				time.Sleep(time.Minute)
				c.end(t, run, service)
				time.Sleep(10 * time.Minute)
				reports <- nil
				if got := <-reports; !errors.Is(got, c.want) {
					t.Errorf("OnUnfinished got %v, want %v", got, c.want)
				}
			})
		})
	}
}

func TestAWaiterKeepsWatchingARunThatOutlastsThePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		reports := make(chan error, 1)
		o := &every.Options{RetryFailed: true, Wait: time.Hour, OnUnfinished: func(err error) { reports <- err }}
		run := mustStart(t, lk, minutely, o)
		time.AfterFunc(48*time.Second, func() { kill(t, run) })
		if _, err := every.DoSchedule(t.Context(), service.Open(t, nil), "x", minutely, o, succeed); !errors.Is(err, every.ErrStillRunning) {
			t.Errorf("DoSchedule returned %v, want ErrStillRunning", err)
		}
		if err := <-reports; !errors.Is(err, every.ErrUnfinished) {
			t.Errorf("OnUnfinished got %v, want ErrUnfinished", err)
		}
	})
}

func TestARetriedJobKeepsItsOwnBeforeRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		called := false
		_, err := every.DoSchedule(t.Context(), lk, "x", hourly, &every.Options{RetryFailed: true}, func(_ context.Context, l *redlock.Lease) error {
			l.BeforeRelease(func() { called = true })
			return nil
		})
		if !called || err != nil {
			t.Errorf("the function was called: %v, and DoSchedule returned %v", called, err)
		}
	})
}

// Only a waiter takes over. Otherwise a failure would run on each host in turn, and a break would move the job.
func TestAStartThatFindsTheJobRunningDoesNotRunIt(t *testing.T) {
	for name, c := range map[string]struct {
		retryFailed bool
		disturb     func(*testing.T, *every.Run, *locktest.Service)
		want        result
	}{
		"flush":   {false, func(_ *testing.T, _ *every.Run, s *locktest.Service) { s.Nodes[0].Wipe() }, skips},
		"break":   {false, func(t *testing.T, _ *every.Run, s *locktest.Service) { s.Lose(t, "x") }, unfinished},
		"failure": {true, func(t *testing.T, r *every.Run, _ *locktest.Service) { _ = r.Lease.Release(t.Context()) }, unfinished},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				bestEffort, o := &redlock.Options{BestEffort: true}, &every.Options{RetryFailed: c.retryFailed}
				lk, service := locktest.New(t, 1, bestEffort)
				run := mustStart(t, lk, hourly, o)
				time.AfterFunc(2*time.Second, func() { c.disturb(t, run, service) })
				wantResult(t, service.Open(t, bestEffort), hourly, o, c.want)
			})
		})
	}
}
