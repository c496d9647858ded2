package gocronlock

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

var (
	everyHour = gocron.DurationJob(time.Hour)
	atOnce    = gocron.WithStartAt(gocron.WithStartImmediately())
)

// reporting returns the option for a new Locker, and the channel that its OnError writes to.
func reporting(t *testing.T, lk *redlock.Locker, period, maxHold time.Duration) (gocron.SchedulerOption, chan error) {
	errs := make(chan error, 20)
	locker := must(NewLocker(lk, period, &Options{MaxHold: maxHold, OnError: func(job string, err error) {
		if job != "report" {
			t.Errorf("an error is reported for the job %q", job)
		}
		errs <- err
	}}))
	return gocron.WithDistributedLocker(locker), errs
}

func drain[T any](c chan T) (values []T) {
	for len(c) > 0 {
		values = append(values, <-c)
	}
	return values
}

func wantReported(t *testing.T, errs chan error, want ...error) {
	t.Helper()
	if got := drain(errs); !slices.EqualFunc(got, want, errors.Is) {
		t.Errorf("OnError got %v, want %v", got, want)
	}
}

// wantReleased is for a period of two seconds. It waits for longer than the name is kept, but not for the TTL.
func wantReleased(t *testing.T, lk *redlock.Locker) {
	t.Helper()
	time.Sleep(2 * time.Second)
	if _, err := lk.TryAcquire(t.Context(), "report", nil); err != nil {
		t.Errorf("the name is not free: %v", err)
	}
}

func TestWhenThreeInstancesRun(t *testing.T) {
	for _, test := range []struct {
		name string
		// ticks sets the first tick of an instance. The instances start 20 minutes apart.
		ticks func(instance time.Duration) gocron.JobOption
		work  time.Duration
		// want are the minutes at which runs begin.
		want []int
		// reported is what OnError gets in each instance.
		reported []error
	}{
		{
			name:  "a quick job and late clocks",
			ticks: func(i time.Duration) gocron.JobOption { return aligned(time.Hour, i*9*time.Minute) },
			want:  []int{60, 120, 180},
		},
		{
			name:     "a long run skips a tick",
			ticks:    func(time.Duration) gocron.JobOption { return aligned(time.Hour, 0) },
			work:     70 * time.Minute,
			want:     []int{60, 180},
			reported: []error{redlock.ErrHeld},
		},
		{
			name: "intervals are not aligned",
			want: []int{60, 100, 140, 180},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, service := locktest.New(t, 1, nil)
				time.Sleep(time.Second) // midnight itself would be a tick
				began := time.Now().Truncate(time.Hour)
				runs := make(chan int, 20)
				task := func(ctx context.Context) {
					runs <- int(time.Since(began).Minutes())
					select {
					case <-ctx.Done():
					case <-time.After(test.work):
					}
				}
				for i := range time.Duration(3) {
					sharing, errs := reporting(t, service.Open(t, &redlock.Options{TTL: 30 * time.Second}), time.Hour, 0)
					defer wantReported(t, errs, test.reported...)
					var options []gocron.JobOption
					if test.ticks != nil {
						options = append(options, test.ticks(i))
					}
					start(t, sharing, everyHour, task, options...)
					time.Sleep(20 * time.Minute)
				}
				time.Sleep(150 * time.Minute)
				if got := drain(runs); !slices.Equal(got, test.want) {
					t.Errorf("runs began at the minutes %v, want %v", got, test.want)
				}
			})
		})
	}
}

func TestAPeriodThatDoesNotMatchIsReportedOnce(t *testing.T) {
	for want, period := range map[string]time.Duration{"more often than its period": 24 * time.Hour, "keeps it until": time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			lk, _ := locktest.New(t, 1, nil)
			_ = must(must(NewLocker(lk, 24*time.Hour, nil)).Lock(t.Context(), "report")).Unlock(t.Context())
			sharing, errs := reporting(t, lk, period, 0)
			start(t, sharing, gocron.DurationJob(time.Minute), func(context.Context) { t.Error("the job ran") })
			time.Sleep(10 * time.Minute)
			if got := drain(errs); len(got) != 1 || !strings.Contains(got[0].Error(), want) {
				t.Errorf("OnError got %v, want one error with %q", got, want)
			}
		})
	}
}

func TestBadLockersAreRefusedWhenTheyAreMade(t *testing.T) {
	lk, _ := locktest.New(t, 1, nil)
	if _, err := NewLocker(lk, time.Millisecond, nil); !errors.Is(err, redlock.ErrBadOption) {
		t.Errorf("a short period: got %v, want ErrBadOption", err)
	}
	plain, _ := locktest.New(t, 1, &redlock.Options{PlainKeys: true})
	if _, err := NewLocker(plain, time.Hour, nil); !errors.Is(err, redlock.ErrUnsupported) {
		t.Errorf("plain keys: got %v, want ErrUnsupported", err)
	}
}

func TestAnOutageIsLoggedByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := captureLog(t)
		lk, service := locktest.New(t, 1, nil)
		service.Nodes[0].Down(true)
		sharing := gocron.WithDistributedLocker(must(NewLocker(lk, time.Hour, nil)))
		start(t, sharing, everyHour, func(context.Context) { t.Error("the job ran") }, atOnce)
		time.Sleep(time.Minute)
		_, line, _ := strings.Cut(out.String(), "the lock of a scheduled job failed job=report")
		if !strings.Contains(line, redlock.ErrNoQuorum.Error()) {
			t.Errorf("the log is:\n%s", out)
		}
	})
}

func TestARunThatOutlastsItsLeaseIsReported(t *testing.T) {
	for _, want := range []error{redlock.ErrLost, redlock.ErrMaxHold} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			sharing, errs := reporting(t, lk, time.Hour, time.Minute)
			start(t, sharing, everyHour, func(context.Context) {
				service.Nodes[0].Down(want == redlock.ErrLost)
				time.Sleep(time.Minute + time.Second)
			}, atOnce)
			time.Sleep(2 * time.Minute)
			wantReported(t, errs, want)
		})
	}
}

func TestAFailedReleaseIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		sharing, errs := reporting(t, lk, time.Hour, 0)
		start(t, sharing, everyHour, func(context.Context) { service.Nodes[0].Down(true) }, atOnce)
		time.Sleep(time.Minute)
		wantReported(t, errs, redlock.ErrNoQuorum)
	})
}

func TestAShutdownReleasesTheLeaseAndIsNoError(t *testing.T) {
	for name, down := range map[string]bool{"during the job": false, "during Lock": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, service := locktest.New(t, 1, nil)
				service.Nodes[0].Down(down)
				sharing, errs := reporting(t, lk, 2*time.Second, 0)
				s := start(t, sharing, everyHour, func(ctx context.Context) { <-ctx.Done() }, atOnce)
				time.Sleep(time.Second / 2)
				if err := s.Shutdown(); err != nil {
					t.Fatal(err)
				}
				service.Nodes[0].Down(false)
				wantReleased(t, lk)
				wantReported(t, errs)
			})
		})
	}
}

func TestAPanicReleasesTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		sharing, _ := reporting(t, lk, 2*time.Second, 0)
		panicked := make(chan struct{})
		recovering := gocron.WithEventListeners(gocron.AfterJobRunsWithPanic(func(uuid.UUID, string, any) { close(panicked) }))
		start(t, sharing, everyHour, func(context.Context) { panic("bug") }, atOnce, recovering)
		<-panicked
		wantReleased(t, lk)
	})
}
