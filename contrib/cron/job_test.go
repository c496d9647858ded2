package cronlock

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/internal/testkit/ticktest"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

type work = func(context.Context, *redlock.Lease) error

// newCron returns a running scheduler, which stops with the test.
func newCron(t *testing.T, location *time.Location) *cron.Cron {
	parser := cron.NewParser(cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)
	c := cron.New(cron.WithLocation(location), cron.WithParser(parser))
	c.Start()
	t.Cleanup(func() { <-c.Stop().Done() })
	return c
}

// start schedules the job "report" in a scheduler of its own, and returns it.
func start(ctx context.Context, t *testing.T, lk *redlock.Locker, spec string, o *Options, w work) cron.Job {
	c := newCron(t, time.UTC)
	return c.Entry(must(AddJob(ctx, c, lk, "report", spec, o, w))).Job
}

// logged returns options whose Logger writes errors and skips to the buffer.
func logged() (*Options, *testaid.Buffer) {
	out := &testaid.Buffer{}
	return &Options{Logger: cron.VerbosePrintfLogger(log.New(out, "", 0))}, out
}

func wantLogged(t *testing.T, out *testaid.Buffer, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(out.String(), text) {
			t.Errorf("the log lacks %q:\n%s", text, out)
		}
	}
}

func doNothing(context.Context, *redlock.Lease) error { return nil }

func TestThreeInstancesOnRedisRunEachTickOnce(t *testing.T) {
	need.Installed(t, need.Redis)
	var ticks ticktest.Log
	for _, instance := range ticktest.Start(t) {
		var runs atomic.Int32
		idle := cron.New(cron.WithSeconds())
		job := idle.Entry(must(AddJob(t.Context(), idle, instance.Locker, "report", "* * * * * *", nil, func(context.Context, *redlock.Lease) error {
			runs.Add(1)
			return nil
		}))).Job
		must(newCron(t, time.UTC).AddFunc("* * * * * *", func() {
			time.Sleep(instance.Lag)
			end, before := ticks.Begin(), runs.Load()
			job.Run()
			end(runs.Load() > before)
		}))
	}
	ticks.WantOnce(t, 3)
}

func TestWhenThreeInstancesRun(t *testing.T) {
	for _, test := range []struct {
		name string
		spec string
		// stagger is between the starts of two instances.
		stagger time.Duration
		work    time.Duration
		// want are the minutes at which runs begin.
		want []int
	}{
		{name: "a quick job", spec: "@hourly", stagger: 10 * time.Minute, want: []int{60, 120, 180}},
		{name: "a long run skips a tick", spec: "@hourly", work: 70 * time.Minute, want: []int{60, 180}},
		{name: "intervals are aligned", spec: "@every 1h", stagger: 20 * time.Minute, want: []int{60, 120, 180}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, service := locktest.New(t, 1, nil)
				midnight := time.Now()
				runs := make(chan int, 20)
				for range 3 {
					lk := service.Open(t, &redlock.Options{TTL: 30 * time.Second})
					o, _ := logged()
					start(t.Context(), t, lk, test.spec, o, func(context.Context, *redlock.Lease) error {
						runs <- int(time.Since(midnight).Minutes())
						time.Sleep(test.work)
						return nil
					})
					time.Sleep(test.stagger)
				}
				time.Sleep(time.Until(midnight.Add(210 * time.Minute)))
				var got []int
				for len(runs) > 0 {
					got = append(got, <-runs)
				}
				if !slices.Equal(got, test.want) {
					t.Errorf("runs began at the minutes %v, want %v", got, test.want)
				}
			})
		})
	}
}

func TestTheLockFollowsTheZoneOfTheScheduler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		var runs atomic.Int32
		must(AddJob(t.Context(), newCron(t, time.FixedZone("", 9*3600)), lk, "report", "0 10,11 * * *", nil, func(context.Context, *redlock.Lease) error {
			runs.Add(1)
			return nil
		}))
		time.Sleep(2*time.Hour + time.Minute)
		if runs.Load() != 2 {
			t.Errorf("the job ran %d times, want at 1:00 and 2:00 UTC", runs.Load())
		}
	})
}

func TestARunByHandCostsNoTickAndItsSkipIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		o, out := logged()
		var runs atomic.Int32
		job := start(t.Context(), t, lk, "@hourly", o, func(context.Context, *redlock.Lease) error {
			runs.Add(1)
			return nil
		})
		for range 2 {
			time.Sleep(25 * time.Minute)
			job.Run()
		}
		time.Sleep(11 * time.Minute)
		if runs.Load() != 2 || strings.Count(out.String(), "error=") != 1 {
			t.Errorf("the job ran %d times, want once by hand and once at the tick, and one error in the log:\n%s", runs.Load(), out)
		}
		wantLogged(t, out, "job skipped", "already been run in this period")
	})
}

func TestASurvivorTakesOverOrReportsAnInterruptedRun(t *testing.T) {
	for name, interrupt := range map[string]func(stop func(), l *redlock.Lease){
		"deploy": func(stop func(), _ *redlock.Lease) { stop() },
		"kill":   func(_ func(), l *redlock.Lease) { must(l.Handle()) }, // the lease is left to expire
	} {
		for _, retryFailed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", RetryFailed ", retryFailed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					_, service := locktest.New(t, 1, nil)
					var begun, finished atomic.Int32
					o, out := logged()
					o.RetryFailed = retryFailed
					for range 2 {
						ctx, stop := context.WithCancel(t.Context())
						start(ctx, t, service.Open(t, nil), "@hourly", o, func(ctx context.Context, l *redlock.Lease) error {
							time.Sleep(5 * time.Minute)
							if begun.Add(1) > 1 {
								finished.Add(1)
								return nil
							}
							interrupt(stop, l)
							<-ctx.Done()
							return ctx.Err()
						})
					}
					time.Sleep(time.Hour + 15*time.Minute)
					reported := strings.Contains(out.String(), every.ErrUnfinished.Error())
					if tookOver := finished.Load() == 1; tookOver != retryFailed || reported == retryFailed {
						t.Errorf("the job finished %d times, and the log is:\n%s", finished.Load(), out)
					}
				})
			})
		}
	}
}

func TestEachTickThatARunBlocksIsLoggedAsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		o, out := logged()
		start(t.Context(), t, lk, "* * * * *", o, func(context.Context, *redlock.Lease) error {
			time.Sleep(3*time.Minute + 10*time.Second)
			return nil
		})
		time.Sleep(4*time.Minute + 30*time.Second)
		if strings.Count(out.String(), "is overdue") != 3 || strings.Count(out.String(), "error=") != 3 {
			t.Errorf("want three overdue ticks and no other error in the log, which is:\n%s", out)
		}
	})
}

func TestBadJobsAreRefusedWhenTheyAreMade(t *testing.T) {
	lk, _ := locktest.New(t, 1, nil)
	plain, _ := locktest.New(t, 1, &redlock.Options{PlainKeys: true})
	c := cron.New()
	refusal := func(lk *redlock.Locker, name, spec string, o *Options, w work) error {
		_, err := AddJob(t.Context(), c, lk, name, spec, o, w)
		return err
	}
	if err := refusal(lk, "report", "0 25 * * *", nil, doNothing); err == nil {
		t.Error("a schedule with the hour 25 was accepted")
	}
	must(AddJob(t.Context(), c, lk, "taken", "@daily", nil, doNothing))
	defer func() {
		if n := len(c.Entries()); n != 1 {
			t.Errorf("the scheduler has %d jobs, want only the one that was accepted", n)
		}
	}()
	for name, test := range map[string]struct {
		got  error
		want error
	}{
		"a long interval": {refusal(lk, "report", "@every 24h", nil, doNothing), redlock.ErrBadOption},
		"no name":         {refusal(lk, "", "@daily", nil, doNothing), redlock.ErrBadOption},
		"a name in use":   {refusal(lk, "taken", "@hourly", nil, doNothing), redlock.ErrBadOption},
		"no function":     {refusal(lk, "report", "@daily", nil, nil), redlock.ErrBadOption},
		"only Wait":       {refusal(lk, "report", "@daily", &Options{Wait: time.Hour}, doNothing), redlock.ErrBadOption},
		"plain keys":      {refusal(plain, "report", "@daily", nil, doNothing), redlock.ErrUnsupported},
	} {
		if !errors.Is(test.got, test.want) {
			t.Errorf("%s: got %v, want %v", name, test.got, test.want)
		}
	}
}

func TestAFailureIsAnErrorAndASkipIsNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		o, out := logged()
		results := make(chan error, 1)
		results <- errors.New("disk full")
		close(results) // later runs succeed
		job := start(t.Context(), t, lk, "@hourly", o, func(context.Context, *redlock.Lease) error { return <-results })
		job.Run()
		time.Sleep(time.Hour + time.Second)
		job.Run()
		if want := "job failed, error=disk full, job=report, ran=true\nskip, job=report\n"; out.String() != want {
			t.Errorf("the log is\n%swant\n%s", out, want)
		}
	})
}

func TestAnOutageIsLoggedByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, out := logged()
		original := cron.DefaultLogger
		cron.DefaultLogger = o.Logger
		defer func() { cron.DefaultLogger = original }()
		lk, service := locktest.New(t, 1, nil)
		service.Nodes[0].Down(true)
		start(t.Context(), t, lk, "@hourly", nil, doNothing).Run()
		wantLogged(t, out, "job failed", redlock.ErrNoQuorum.Error(), "ran=false")
	})
}

func TestTheContextEndsWithTheLease(t *testing.T) {
	for _, want := range []error{redlock.ErrLost, redlock.ErrMaxHold} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			o, out := logged()
			o.MaxHold = time.Minute
			start(t.Context(), t, lk, "@hourly", o, func(ctx context.Context, l *redlock.Lease) error {
				if status := must(lk.Inspect(ctx, "report")); status.Token != l.Token() {
					t.Errorf("the token is %v, and the store has %v", l.Token(), status.Token)
				}
				service.Nodes[0].Down(want == redlock.ErrLost)
				select {
				case <-ctx.Done():
				case <-time.After(2 * o.MaxHold):
				}
				if cause := context.Cause(ctx); !errors.Is(cause, want) {
					t.Errorf("the cause is %v, want %v", cause, want)
				}
				return nil
			}).Run()
			wantLogged(t, out, want.Error(), "ran=true")
		})
	}
}

func TestTheLeaseIsReleasedAfterAShutdownAndAfterAPanic(t *testing.T) {
	for name, end := range map[string]func(ctx context.Context, shutDown func()){
		"shutdown": func(ctx context.Context, shutDown func()) {
			shutDown()
			<-ctx.Done()
		},
		"panic": func(context.Context, func()) { panic("bug") },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, _ := locktest.New(t, 1, nil)
				ctx, shutDown := context.WithCancel(t.Context())
				defer shutDown()
				job := start(ctx, t, lk, "@hourly", nil, func(ctx context.Context, _ *redlock.Lease) error {
					end(ctx, shutDown)
					return nil
				})
				cron.Recover(cron.DiscardLogger)(job).Run()
				if st := must(lk.Inspect(t.Context(), "report")); !st.Kept {
					t.Errorf("the lease was not released: %+v", st)
				}
			})
		})
	}
}
