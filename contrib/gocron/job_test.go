package gocronlock

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

type work = func(context.Context, *redlock.Lease) error

func doNothing(context.Context, *redlock.Lease) error { return nil }

var atOnce = gocron.WithStartAt(gocron.WithStartImmediately())

// instance is a scheduler with the job "report".
type instance struct {
	gocron.Scheduler
	job gocron.Job
	// errs receives the errors for OnError.
	errs chan error
}

func startJob(t *testing.T, lk *redlock.Locker, crontab string, o Options, w work, jobOptions ...gocron.JobOption) instance {
	in := instance{Scheduler: newScheduler(t), errs: make(chan error, 20)}
	o.OnError = func(job string, err error) {
		if job != "report" {
			t.Errorf("an error is reported for the job %q", job)
		}
		in.errs <- err
	}
	in.job = must(NewJob(in, lk, "report", crontab, &o, w, jobOptions...))
	in.Start()
	return in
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

func wantReleased(t *testing.T, lk *redlock.Locker) {
	t.Helper()
	time.Sleep(time.Second)
	if st := must(lk.Inspect(t.Context(), "report")); st.Held && !st.Kept {
		t.Errorf("the lease was not released: %+v", st)
	}
}

func TestWhenThreeInstancesRun(t *testing.T) {
	for _, test := range []struct {
		name, crontab string
		work          time.Duration
		// want are the minutes at which runs begin. The instances start 20 minutes apart.
		want []int
		// reported is what OnError gets in each instance.
		reported []error
	}{
		{name: "a quick job", crontab: "@hourly", want: []int{60, 120, 180}},
		{name: "seconds", crontab: "0 0 * * * *", want: []int{60, 120, 180}},
		{name: "a zone", crontab: "CRON_TZ=Asia/Tokyo 0 10,11 * * *", want: []int{60, 120}},
		{name: "a long run skips a tick", crontab: "@hourly", work: 70 * time.Minute, want: []int{60, 180}, reported: []error{redlock.ErrHeld}},
		{name: "intervals are aligned", crontab: "@every 1h", want: []int{60, 120, 180}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, service := locktest.New(t, 1, nil)
				began := time.Now()
				runs := make(chan int, 20)
				for range 3 {
					in := startJob(t, service.Open(t, nil), test.crontab, Options{}, func(ctx context.Context, _ *redlock.Lease) error {
						runs <- int(time.Since(began).Minutes())
						select {
						case <-ctx.Done():
						case <-time.After(test.work):
						}
						return nil
					})
					defer wantReported(t, in.errs, test.reported...)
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

func TestTicksFollowTheSchedulersZoneWhenTheClocksGoBack(t *testing.T) {
	for crontab, want := range map[string]int32{"@every 1h": 4, "30 2 * * *": 1, "0 1,3 * * *": 2} {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(time.Date(2000, time.October, 28, 22, 30, 0, 0, time.UTC)))
			lk, _ := locktest.New(t, 1, nil)
			s := newScheduler(t, gocron.WithLocation(must(time.LoadLocation("Europe/Berlin"))))
			var runs atomic.Int32
			must(NewJob(s, lk, "report", crontab, nil, func(context.Context, *redlock.Lease) error {
				runs.Add(1)
				return nil
			}))
			s.Start()
			time.Sleep(4 * time.Hour)
			// Early versions of gocron have both ticks at 2:30.
			if got := runs.Load(); got != want && (want != 1 || got != 2) {
				t.Errorf("%s: the job ran %d times, want %d", crontab, got, want)
			}
		})
	}
}

func TestJobsThatShareAFunctionAllRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		s, ran := newScheduler(t), make(chan string, 3)
		regions := []string{"north", "south", "west"}
		for _, region := range regions {
			must(NewJob(s, lk, region, "@hourly", nil, func(_ context.Context, l *redlock.Lease) error {
				ran <- l.Name()
				return nil
			}))
		}
		s.Start()
		time.Sleep(time.Hour + time.Minute)
		if got := slices.Sorted(slices.Values(drain(ran))); !slices.Equal(got, regions) {
			t.Errorf("the jobs %v ran, want %v", got, regions)
		}
	})
}

func TestBadJobsAreRefusedWhenTheyAreMade(t *testing.T) {
	lk, _ := locktest.New(t, 1, nil)
	plain, _ := locktest.New(t, 1, &redlock.Options{PlainKeys: true})
	s := newScheduler(t)
	must(NewJob(s, lk, "taken", "@daily", nil, doNothing))
	refusal := func(_ gocron.Job, err error) error { return err }
	for name, test := range map[string]struct{ got, want error }{
		"a long interval": {refusal(NewJob(s, lk, "report", "@every 24h", nil, doNothing)), redlock.ErrBadOption},
		"a bad hour":      {refusal(NewJob(s, lk, "report", "0 25 * * *", nil, doNothing)), gocron.ErrCronJobParse},
		"only a zone":     {refusal(NewJob(s, lk, "report", "CRON_TZ=UTC", nil, doNothing)), gocron.ErrCronJobParse},
		"no name":         {refusal(NewJob(s, lk, "", "@daily", nil, doNothing)), redlock.ErrBadOption},
		"a name in use":   {refusal(NewJob(s, lk, "taken", "@hourly", nil, doNothing)), redlock.ErrBadOption},
		"no function":     {refusal(NewJob(s, lk, "report", "@daily", nil, nil)), redlock.ErrBadOption},
		"plain keys":      {refusal(NewJob(s, plain, "report", "@daily", nil, doNothing)), redlock.ErrUnsupported},
	} {
		if !errors.Is(test.got, test.want) {
			t.Errorf("%s: got %v, want %v", name, test.got, test.want)
		}
	}
}

func TestRunNowCostsNoTickAndItsSkipIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		var runs atomic.Int32
		in := startJob(t, lk, "@hourly", Options{}, func(context.Context, *redlock.Lease) error {
			runs.Add(1)
			return nil
		})
		for range 2 {
			time.Sleep(25 * time.Minute)
			if err := in.job.RunNow(); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(11 * time.Minute)
		if runs.Load() != 2 {
			t.Errorf("the job ran %d times, want once by hand and once at the tick", runs.Load())
		}
		wantReported(t, in.errs, ErrSkipped)
	})
}

func TestASurvivorTakesOverOrReportsAKilledRun(t *testing.T) {
	for retryFailed, reported := range map[bool][]error{false: {every.ErrUnfinished}, true: nil} {
		synctest.Test(t, func(t *testing.T) {
			_, service := locktest.New(t, 1, nil)
			o := Options{RetryFailed: retryFailed}
			startJob(t, service.Open(t, nil), "@hourly", o, func(ctx context.Context, l *redlock.Lease) error {
				time.Sleep(5 * time.Minute)
				must(l.Handle()) // the lease is left to expire
				<-ctx.Done()
				return ctx.Err()
			}, atOnce)
			time.Sleep(time.Second)
			var runs atomic.Int32
			survivor := startJob(t, service.Open(t, nil), "@hourly", o, func(context.Context, *redlock.Lease) error {
				runs.Add(1)
				return nil
			}, atOnce)
			time.Sleep(10 * time.Minute)
			if tookOver := runs.Load() == 1; tookOver != retryFailed {
				t.Errorf("RetryFailed %v: the survivor ran the job %d times", retryFailed, runs.Load())
			}
			wantReported(t, survivor.errs, reported...)
		})
	}
}

func TestAnOutageIsLoggedByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := captureLog(t)
		lk, service := locktest.New(t, 1, nil)
		service.Nodes[0].Down(true)
		s := newScheduler(t)
		must(NewJob(s, lk, "report", "@hourly", nil, doNothing, atOnce))
		s.Start()
		time.Sleep(time.Minute)
		_, line, _ := strings.Cut(out.String(), "a scheduled job failed job=report")
		if !strings.Contains(line, redlock.ErrNoQuorum.Error()) {
			t.Errorf("the log is:\n%s", out)
		}
	})
}

func TestTheContextEndsWithTheLease(t *testing.T) {
	for _, want := range []error{redlock.ErrLost, redlock.ErrMaxHold} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			in := startJob(t, lk, "@hourly", Options{MaxHold: time.Minute}, func(ctx context.Context, _ *redlock.Lease) error {
				service.Nodes[0].Down(want == redlock.ErrLost)
				<-ctx.Done()
				return context.Cause(ctx)
			}, atOnce)
			time.Sleep(2 * time.Minute)
			wantReported(t, in.errs, want)
		})
	}
}

func TestAShutdownReleasesTheLeaseAndIsNoError(t *testing.T) {
	for name, down := range map[string]bool{"during the job": false, "during the wait for the store": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, service := locktest.New(t, 1, nil)
				service.Nodes[0].Down(down)
				in := startJob(t, lk, "@hourly", Options{}, func(ctx context.Context, _ *redlock.Lease) error {
					<-ctx.Done()
					return nil
				}, atOnce)
				time.Sleep(time.Second / 2)
				if err := in.Shutdown(); err != nil {
					t.Fatal(err)
				}
				service.Nodes[0].Down(false)
				wantReleased(t, lk)
				wantReported(t, in.errs)
			})
		})
	}
}

func TestAPanicReleasesTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		panicked := make(chan struct{})
		recovering := gocron.WithEventListeners(gocron.AfterJobRunsWithPanic(func(uuid.UUID, string, any) { close(panicked) }))
		startJob(t, lk, "@hourly", Options{}, func(context.Context, *redlock.Lease) error { panic("bug") }, atOnce, recovering)
		<-panicked
		wantReleased(t, lk)
	})
}
