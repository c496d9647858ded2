package cronlock

import (
	"context"
	"errors"
	"log"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
	"example.com/redlock/testkit/ticktest"
)

// lagging is a schedule on a host whose clock is behind.
type lagging struct {
	schedule cron.Schedule
	lag      time.Duration
}

func (l lagging) Next(now time.Time) time.Time {
	return l.schedule.Next(now.Add(-l.lag)).Add(l.lag)
}

// start runs job in a scheduler of its own, for the time of the test.
func start(t *testing.T, spec string, lag time.Duration, job cron.Job) {
	parser := cron.NewParser(cron.SecondOptional | cron.Minute | cron.Hour | cron.Dom | cron.Month | cron.Dow | cron.Descriptor)
	c := cron.New(cron.WithLocation(time.UTC))
	c.Schedule(lagging{must(parser.Parse(spec)), lag}, job)
	c.Start()
	t.Cleanup(func() { <-c.Stop().Done() })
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
		job := must(NewJob(t.Context(), instance.Locker, "report", ticktest.Period, nil, func(context.Context, *redlock.Lease) error {
			runs.Add(1)
			return nil
		}))
		start(t, "* * * * * *", instance.Lag, cron.FuncJob(func() {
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
		// lag is between the clocks of two instances, and stagger between their starts.
		lag     time.Duration
		stagger time.Duration
		work    time.Duration
		// want are the minutes at which runs begin.
		want []int
	}{
		{name: "a quick job and late clocks", spec: "@hourly", lag: 9 * time.Minute, stagger: 10 * time.Minute, want: []int{60, 120, 180}},
		{name: "a long run skips a tick", spec: "@hourly", work: 70 * time.Minute, want: []int{60, 180}},
		{name: "intervals are not aligned", spec: "@every 1h", stagger: 20 * time.Minute, want: []int{60, 100, 140, 180}},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				_, service := locktest.New(t, 1, nil)
				midnight := time.Now()
				runs := make(chan int, 20)
				for i := range 3 {
					lk := service.Open(t, &redlock.Options{TTL: 30 * time.Second})
					o, _ := logged()
					job := must(NewJob(t.Context(), lk, "report", time.Hour, o, func(context.Context, *redlock.Lease) error {
						runs <- int(time.Since(midnight).Minutes())
						time.Sleep(test.work)
						return nil
					}))
					start(t, test.spec, time.Duration(i)*test.lag, job)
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

func TestAPeriodThatDoesNotMatchIsLoggedOnce(t *testing.T) {
	for want, period := range map[string]time.Duration{"more often than its period": 24 * time.Hour, "keeps it until": time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			lk, _ := locktest.New(t, 1, nil)
			must(NewJob(t.Context(), lk, "report", 24*time.Hour, nil, doNothing)).Run()
			o, out := logged()
			start(t, "* * * * *", 0, must(NewJob(t.Context(), lk, "report", period, o, doNothing)))
			time.Sleep(10 * time.Minute)
			if strings.Count(out.String(), "error=") != 1 {
				t.Errorf("want one error in the log, which is:\n%s", out)
			}
			wantLogged(t, out, want, "the schedule may have changed", "Locker.Break")
		})
	}
}

func TestEachTickThatARunBlocksIsLoggedAsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		o, out := logged()
		start(t, "* * * * *", 0, must(NewJob(t.Context(), lk, "report", time.Minute, o, func(context.Context, *redlock.Lease) error {
			time.Sleep(3*time.Minute + 10*time.Second)
			return nil
		})))
		time.Sleep(4*time.Minute + 30*time.Second)
		if strings.Count(out.String(), "job overdue") != 3 || strings.Count(out.String(), "error=") != 3 {
			t.Errorf("want three overdue ticks and no other error in the log, which is:\n%s", out)
		}
	})
}

func TestBadJobsAreRefusedWhenTheyAreMade(t *testing.T) {
	lk, _ := locktest.New(t, 1, nil)
	plain, _ := locktest.New(t, 1, &redlock.Options{PlainKeys: true})
	refusal := func(_ cron.Job, err error) error { return err }
	for name, test := range map[string]struct {
		got  error
		want error
	}{
		"no period":   {refusal(NewJob(t.Context(), lk, "report", 0, nil, doNothing)), redlock.ErrBadOption},
		"no name":     {refusal(NewJob(t.Context(), lk, "", time.Hour, nil, doNothing)), redlock.ErrBadOption},
		"no function": {refusal(NewJob(t.Context(), lk, "report", time.Hour, nil, nil)), redlock.ErrBadOption},
		"plain keys":  {refusal(NewJob(t.Context(), plain, "report", time.Hour, nil, doNothing)), redlock.ErrUnsupported},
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
		job := must(NewJob(t.Context(), lk, "report", time.Hour, o, func(context.Context, *redlock.Lease) error {
			return errors.New("disk full")
		}))
		job.Run()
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
		must(NewJob(t.Context(), lk, "report", time.Hour, nil, doNothing)).Run()
		wantLogged(t, out, "job failed", redlock.ErrNoQuorum.Error(), "ran=false")
	})
}

func TestTheContextEndsWithTheLease(t *testing.T) {
	for _, want := range []error{redlock.ErrLost, redlock.ErrMaxHold} {
		synctest.Test(t, func(t *testing.T) {
			lk, service := locktest.New(t, 1, nil)
			o, out := logged()
			o.MaxHold = time.Minute
			must(NewJob(t.Context(), lk, "report", time.Hour, o, func(ctx context.Context, l *redlock.Lease) error {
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
			})).Run()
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
				job := must(NewJob(ctx, lk, "report", 2*time.Second, nil, func(ctx context.Context, _ *redlock.Lease) error {
					end(ctx, shutDown)
					return nil
				}))
				cron.Recover(cron.DiscardLogger)(job).Run()
				time.Sleep(2 * time.Second) // longer than the name is kept, and shorter than the TTL
				if _, err := lk.TryAcquire(t.Context(), "report", nil); err != nil {
					t.Errorf("the name is not free: %v", err)
				}
			})
		})
	}
}
