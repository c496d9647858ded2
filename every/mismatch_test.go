package every_test

import (
	"errors"
	"log"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

// These tests are about jobs whose period does not match their reservation or their starts.

const day = 24 * time.Hour

// starts starts the job once, and reports whether it ran and whether a skip was reported.
type starts func(*testing.T, *redlock.Locker) (ran, reported bool)

func withPeriod(period time.Duration) starts {
	return func(t *testing.T, lk *redlock.Locker) (ran, reported bool) {
		ran, err := every.Do(t.Context(), lk, "x", period, &every.Options{OnOverdue: func(*every.OverdueError) { reported = true }}, succeed)
		if err != nil && !errors.As(err, new(*every.OverdueError)) {
			t.Error(err)
		}
		return ran, reported
	}
}

func withSchedule(s every.Schedule) starts {
	return func(t *testing.T, lk *redlock.Locker) (ran, reported bool) {
		ran, err := every.DoSchedule(t.Context(), lk, "x", s, nil, succeed)
		reported = errors.As(err, new(*every.OverdueError))
		if err != nil && !reported {
			t.Error(err)
		}
		return ran, reported
	}
}

func withMinHold(d time.Duration) starts {
	return func(t *testing.T, lk *redlock.Locker) (ran, reported bool) {
		return lk.Do(t.Context(), "x", &redlock.AcquireOptions{MinHold: d}, succeed) == nil, false
	}
}

// slowService returns three nodes with a round trip of 20 ms, and opens no Locker, which would check them for days.
func slowService(t *testing.T) *locktest.Service {
	lk, service := locktest.New(t, 3, nil)
	_ = lk.Close(t.Context())
	for _, node := range service.Nodes {
		node.Delay(10 * time.Millisecond)
		node.DelayReplies(10 * time.Millisecond)
	}
	return service
}

func TestATickThatAnEarlierReservationBlocksIsReported(t *testing.T) {
	hourly, nightly := withSchedule(each(time.Hour)), withSchedule(each(day))
	atNine := withSchedule(scheduleFunc(func(t time.Time) time.Time { return each(day)(t.Add(-9 * time.Hour)).Add(9 * time.Hour) }))
	for name, c := range map[string]struct {
		old, new starts
		after    time.Duration
		silent   bool
	}{
		"a shorter period":                {old: withPeriod(day), new: withPeriod(time.Minute), after: time.Minute},
		"the last minute of a hold":       {old: withPeriod(day), new: withPeriod(time.Minute), after: 12*time.Hour - time.Minute},
		"a slightly longer hold":          {old: withPeriod(200 * time.Second), new: withPeriod(time.Minute), after: time.Minute},
		"a hold beyond the week's limit":  {old: withSchedule(each(1000 * day)), new: withPeriod(30 * day), after: 8 * day},
		"a period after a schedule":       {old: nightly, new: withPeriod(time.Hour), after: 23 * time.Hour},
		"a period after a minimum hold":   {old: withMinHold(100 * time.Minute), new: withPeriod(time.Hour), after: time.Hour},
		"a more frequent schedule":        {old: nightly, new: hourly, after: time.Hour},
		"a moved schedule":                {old: nightly, new: atNine, after: 9 * time.Hour},
		"a schedule after a period":       {old: withPeriod(day), new: withSchedule(minutely), after: 11 * time.Hour},
		"a schedule after a minimum hold": {old: withMinHold(90 * time.Minute), new: hourly, after: time.Hour},

		// The job has run in the new period, so no tick is lost.
		"a longer period":             {old: withPeriod(time.Hour), new: withPeriod(day), after: 20 * time.Minute, silent: true},
		"a less frequent schedule":    {old: hourly, new: nightly, after: time.Minute, silent: true},
		"a host with a schedule":      {old: hourly, new: withPeriod(time.Hour), after: 20 * time.Minute, silent: true},
		"the end of the period's own": {old: withPeriod(time.Minute), new: withPeriod(time.Minute), after: 29900 * time.Millisecond, silent: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				service, midnight := slowService(t), time.Now()
				host := func(start starts) (ran, reported bool) {
					lk := service.Open(t, nil)
					defer lk.Close(t.Context())
					return start(t, lk)
				}
				if ran, _ := host(c.old); !ran {
					t.Fatal("the first run was skipped")
				}
				time.Sleep(time.Until(midnight.Add(c.after)))
				if ran, reported := host(c.new); ran || reported == c.silent {
					t.Errorf("ran: %v, reported: %v; want false, %v", ran, reported, !c.silent)
				}
			})
		})
	}
}

func TestHostsWithinAThirdOfThePeriodReportNothing(t *testing.T) {
	for _, period := range []time.Duration{time.Second, time.Minute} {
		for _, retryFailed := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				service := slowService(t)
				for i, node := range service.Nodes {
					node.ShiftClock(time.Duration(i-1)*200*time.Millisecond - time.Hour)
				}
				o := &every.Options{RetryFailed: retryFailed, OnOverdue: func(e *every.OverdueError) { t.Errorf("period %v: %v", period, e) }}
				first := time.Now().Add(time.Minute)
				var wg sync.WaitGroup
				var runs atomic.Int32
				for host := range 3 {
					lk := service.Open(t, &redlock.Options{Namespace: "shifted", BestEffort: true})
					for range 3 { // goroutines that start the job at the same tick
						wg.Go(func() {
							for i := range 8 {
								late := period / 6 * time.Duration((host+i)%3)
								time.Sleep(time.Until(first.Add(time.Duration(i)*period + late)))
								if ran, err := every.Do(t.Context(), lk, "x", period, o, succeed); err != nil {
									t.Errorf("period %v: %v", period, err)
								} else if ran {
									runs.Add(1)
								}
							}
						})
					}
				}
				wg.Wait()
				if runs.Load() != 8 {
					t.Errorf("period %v: %d runs in 8 periods", period, runs.Load())
				}
			})
		}
	}
}

// A caller that has waited learns of the hold from Inspect, which dates it by the nodes' clocks.
func TestAWaiterSkipsSilentlyDespiteNodeClockSkew(t *testing.T) {
	o := &every.Options{RetryFailed: true, Wait: 500 * time.Millisecond}
	for name, start := range map[string]func(*testing.T, *redlock.Locker) (*every.Run, error){
		"period": func(t *testing.T, lk *redlock.Locker) (*every.Run, error) {
			return every.Start(t.Context(), lk, "x", time.Minute, o)
		},
		"schedule": func(t *testing.T, lk *redlock.Locker) (*every.Run, error) {
			return every.StartSchedule(t.Context(), lk, "x", minutely, o)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, service := locktest.New(t, 1, nil)
			service.Nodes[0].ShiftClock(-time.Hour)
			shifted := &redlock.Options{Namespace: "shifted", BestEffort: true}
			first, err := start(t, service.Open(t, shifted))
			if err != nil {
				t.Fatal(err)
			}
			time.AfterFunc(400*time.Millisecond, func() { finish(t, first) })
			if _, err := start(t, service.Open(t, shifted)); !every.IsSkip(err) {
				t.Errorf("%s: got %v, want a skip", name, err)
			}
		})
	}
}

// A token can come from a node whose clock is behind, so a hold's age alone does not show that it is an old one.
func TestOneSlowClockCausesNoReport(t *testing.T) {
	for name, start := range map[string]starts{"period": withPeriod(time.Minute), "schedule": withSchedule(minutely)} {
		synctest.Test(t, func(t *testing.T) {
			_, service := locktest.New(t, 3, nil)
			service.Nodes[2].ShiftClock(-90 * time.Second)
			shifted := &redlock.Options{Namespace: "shifted", BestEffort: true}
			service.Nodes[0].Delay(2 * time.Second)
			if ran, _ := start(t, service.Open(t, shifted)); !ran {
				t.Fatalf("%s: the first run was skipped", name)
			}
			service.Nodes[0].Delay(0)
			time.Sleep(5 * time.Second)
			lk := service.Open(t, shifted)
			_, _ = lk.Inspect(t.Context(), "x") // reads all clocks
			if ran, reported := start(t, lk); ran || reported {
				t.Errorf("%s: ran: %v, reported: %v; want a silent skip", name, ran, reported)
			}
		})
	}
}

func TestAReservationIsReportedOnceAnHourAndWhenItIsNew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		tick := func(n int) (reports int) {
			for range n {
				time.Sleep(10 * time.Second)
				if _, reported := withPeriod(10*time.Second)(t, lk); reported {
					reports++
				}
			}
			return reports
		}
		withMinHold(day)(t, lk)
		if got := tick(370); got != 2 {
			t.Errorf("got %d reports in just over an hour, want 2", got)
		}
		if err := lk.Break(t.Context(), "x", nil); err != nil {
			t.Fatal(err)
		}
		if got := tick(6); got != 0 {
			t.Errorf("got %d reports after Break, want none", got)
		}
		reports := 0
		for range 6 { // a host with the old period is still there
			time.Sleep(10 * time.Second)
			withPeriod(50*time.Second)(t, lk)
			reports += tick(3)
		}
		if reports != 3 {
			t.Errorf("got %d reports for six new reservations in four minutes, want 3", reports)
		}
	})
}

// On Redis, the key of one host's attempt can hide the reservation from another host.
func TestHostsThatCompeteReportAReservationOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := slowService(t)
		withPeriod(day)(t, service.Open(t, nil))
		first := time.Now().Add(time.Second)
		var wg sync.WaitGroup
		for host := range time.Duration(4) {
			lk := service.Open(t, nil)
			wg.Go(func() {
				reports := 0
				o := &every.Options{OnOverdue: func(*every.OverdueError) { reports++ }}
				for i := range time.Duration(150) {
					time.Sleep(time.Until(first.Add(i*time.Second + host*(i%20)*time.Millisecond)))
					_, _ = every.Do(t.Context(), lk, "x", time.Second, o, succeed)
				}
				if reports != 1 {
					t.Errorf("host %d made %d reports, want 1", host, reports)
				}
			})
		}
		wg.Wait()
	})
}

func TestAnEarlierReservationIsAnErrorEachTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		withPeriod(day)(t, lk)
		for range 3 {
			time.Sleep(time.Minute)
			_, ofAcquire := every.Acquire(t.Context(), lk, "x", time.Minute, nil)
			_, ofDo := every.Do(t.Context(), lk, "x", time.Minute, nil, succeed)
			for _, err := range []error{ofAcquire, ofDo} {
				if !errors.As(err, new(*every.OverdueError)) || every.IsSkip(err) {
					t.Errorf("got %v, want an OverdueError", err)
				}
			}
		}
	})
}

func TestAJobThatIsDueTooOftenIsLoggedOnceByDefault(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out, original := &testaid.Buffer{}, log.Writer()
		log.SetOutput(out)
		defer log.SetOutput(original)
		lk, _ := locktest.New(t, 1, nil)
		for range 8 {
			if _, err := every.Do(t.Context(), lk, "x", day, nil, succeed); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Minute)
		}
		for _, text := range []string{"\n", "the schedule may have changed", "Locker.Break"} {
			if strings.Count(out.String(), text) != 1 {
				t.Errorf("want %q once in the log, which is:\n%s", text, out)
			}
		}
	})
}

// A handler written for overdue runs may stop a holder that it is told about.
func TestARunOfThisPeriodIsNeverReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		if _, err := every.Start(t.Context(), lk, "x", time.Hour, nil); err != nil {
			t.Fatal(err)
		}
		for minute := range 5 {
			time.Sleep(time.Minute)
			if ran, reported := withPeriod(time.Hour)(t, lk); ran || reported {
				t.Errorf("minute %d: ran: %v, reported: %v; want a silent skip", minute+1, ran, reported)
			}
		}
	})
}

func TestAJobThatIsDueTooOftenIsReported(t *testing.T) {
	const period = time.Hour
	minutes := func(step, end int) (at []int) {
		for minute := 0; minute < end; minute += step {
			at = append(at, minute)
		}
		return at
	}
	for name, c := range map[string]struct {
		// The job is started, and should be reported, at these minutes.
		at, want    []int
		retryFailed bool
	}{
		"every minute":           {at: minutes(1, 150), want: []int{3, 63, 123}},
		"three times a period":   {at: minutes(20, 110), want: []int{100}},
		"at uneven times":        {at: []int{0, 5, 60, 65, 120, 125}, want: []int{125}},
		"at every other period":  {at: minutes(120, 600)},
		"often, but never lost":  {at: minutes(40, 300)},
		"twice by hand":          {at: []int{0, 3, 7, 60, 120, 180}},
		"in rare bursts":         {at: []int{0, 5, 180, 185, 360, 365}, want: []int{365}},
		"retries of a success":   {at: []int{0, 5, 10, 15, 19, 60, 65, 70, 75}, retryFailed: true},
		"retries without an end": {at: minutes(3, 30), want: []int{27}, retryFailed: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				lk, _ := locktest.New(t, 1, nil)
				began := time.Now()
				var got []int
				o := &every.Options{RetryFailed: c.retryFailed, OnOverdue: func(e *every.OverdueError) {
					got = append(got, int(time.Since(began).Minutes()))
					if !strings.Contains(e.Error(), "more often than its period of 1h0m0s") {
						t.Errorf("OnOverdue got %q, want the text \"more often than its period of 1h0m0s\"", e)
					}
				}}
				for _, minute := range c.at {
					time.Sleep(time.Until(began.Add(time.Duration(minute) * time.Minute)))
					if run, err := every.Start(t.Context(), lk, "x", period, o); err == nil {
						finish(t, run)
					} else if !every.IsSkip(err) {
						t.Errorf("minute %d: got %v, want a skip", minute, err)
					}
				}
				if !slices.Equal(got, c.want) {
					t.Errorf("reported at the minutes %v, want %v", got, c.want)
				}
			})
		})
	}
}
