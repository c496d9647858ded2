package crontab

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

const defaultSeeds = 60

var seeds = flag.Uint64("seeds", defaultSeeds, "how many histories TestNoPeriodIsRepeatedOrLostInSilence plays")

// The promise of docs/promises.md, "Once for each period", in virtual time. Each history has a random
// schedule, and a few periods around a change of the clocks. Hosts start early, on time, late or not at
// all, and their clocks differ. Their jobs succeed, fail, hang into the next period, or are killed.
func TestNoPeriodIsRepeatedOrLostInSilence(t *testing.T) {
	seen, played := make(map[outcome]int), 0
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := drawHistory(t, rand.New(rand.NewPCG(seed, 0)))
				h.play(t)
				h.check(t)
				played++
				for _, s := range h.starts {
					seen[s.outcome]++
				}
			})
		})
	}
	t.Log(seen)
	for _, o := range []outcome{succeeded, failed, killed, skipped, overdue, gaveUp} {
		if seen[o] == 0 && played >= defaultSeeds {
			t.Errorf("no start has ended as %q", o)
		}
	}
}

// outcome is how a start has ended. All but succeeded and skipped come with an error or an exit code.
type outcome string

const (
	succeeded outcome = "succeeded"
	failed    outcome = "failed"
	killed    outcome = "killed"
	skipped   outcome = "skipped"
	overdue   outcome = "overdue"
	gaveUp    outcome = "gave up"
)

// hostStart is one start of the job.
type hostStart struct {
	// period indexes history.ticks.
	period int
	at     time.Time
	// lag is how far the host's clock is behind.
	lag  time.Duration
	wait time.Duration
	// If the job runs, it ends with fate after takes.
	takes time.Duration
	fate  outcome

	outcome outcome
	// freed is when the lease of its job was gone.
	freed time.Time
}

type history struct {
	schedule    *Schedule
	ticks       []time.Time
	nodes       int
	retryFailed bool
	starts      []*hostStart
}

const (
	ttl = 20 * time.Second
	// longestJob bounds the renewals, which take most of the test's time.
	longestJob = 5 * time.Minute
)

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

func drawHistory(t *testing.T, r *rand.Rand) *history {
	text := fmt.Sprintf("CRON_TZ=%s %s %s * * %s",
		pick(r, "Europe/Berlin", "America/New_York", "America/Santiago", "Australia/Lord_Howe"),
		pick(r, "*", fmt.Sprint("*/", 2+r.IntN(30)), "0", fmt.Sprint(r.IntN(60)), fmt.Sprint(r.IntN(60), ",", r.IntN(60))),
		pick(r, "*", "2", "1-3", "0,23", fmt.Sprint(r.IntN(24))),
		pick(r, "*", "*", "*", "1-5", "6-7"))
	h := &history{schedule: mustParse(t, text), nodes: pick(r, 1, 3), retryFailed: pick(r, true, false)}
	_, change := time.Date(2027+r.IntN(3), pick(r, time.February, time.July), 1, 0, 0, 0, 0, h.schedule.zone).ZoneBounds()
	h.ticks = daemonTicks(h.schedule, change)
	t.Logf("%s around %v, retry failed: %v", text, change, h.retryFailed)
	for period := 1; period < len(h.ticks)-1; period++ {
		for range r.IntN(5) {
			h.starts = append(h.starts, h.drawStart(r, period))
		}
	}
	return h
}

// begin returns when a period begins, as the manual defines it.
func (h *history) begin(period int) time.Time {
	return h.ticks[period].Add(-min(h.ticks[period].Sub(h.ticks[period-1])/6, time.Minute))
}

func (h *history) drawStart(r *rand.Rand, period int) *hostStart {
	const maxLag = time.Second // no start is so near the edge that the hosts disagree about its period
	tick, first, last := h.ticks[period], h.begin(period).Add(2*maxLag), h.begin(period+1).Add(-2*maxLag)
	s := &hostStart{
		period: period,
		at:     pick(r, tick, tick, first, first.Add(upTo(r, tick.Sub(first))), tick.Add(upTo(r, last.Sub(tick))), last),
		lag:    upTo(r, maxLag),
		takes:  upTo(r, pick(r, time.Second, 20*time.Second, longestJob)),
		fate:   pick(r, succeeded, succeeded, failed, killed),
	}
	if h.retryFailed {
		s.wait = min(pick(r, 0, 10*time.Second, time.Minute), last.Sub(s.at))
	}
	return s
}

// daemonTicks returns the four starts before change, and the five after it, in the way of cron(8): it wakes
// each minute, and starts a job with a fixed time for each minute of the wall clock that it has not seen yet.
func daemonTicks(s *Schedule, change time.Time) (ticks []time.Time) {
	matches := func(wall time.Time) bool {
		return s.spec.Minute>>wall.Minute()&(s.spec.Hour>>wall.Hour())&(s.spec.Dow>>wall.Weekday())&1 == 1
	}
	now := change.AddDate(0, 0, -15).UTC()
	seen := now.Add(s.offset(now))
	for after := 0; after < 5; now = now.Add(time.Minute) {
		wall := now.Add(s.offset(now))
		due := !s.fixedTime && matches(wall)
		for s.fixedTime && seen.Before(wall) {
			seen = seen.Add(time.Minute)
			due = due || matches(seen)
		}
		if due {
			ticks = append(ticks, now)
		}
		if due && !now.Before(change) {
			after++
		}
	}
	return ticks[len(ticks)-9:]
}

// lagging is a schedule as a host sees it whose clock is behind.
type lagging struct {
	*Schedule
	lag time.Duration
}

func (l lagging) Next(t time.Time) time.Time { return l.Schedule.Next(t.Add(-l.lag)).Add(l.lag) }

func (h *history) play(t *testing.T) {
	time.Sleep(time.Until(h.ticks[0]))
	lk, service := locktest.New(t, h.nodes, nil)
	_ = lk.Close(t.Context())
	for _, node := range service.Nodes {
		node.Delay(10 * time.Millisecond)
		node.DelayReplies(10 * time.Millisecond)
	}
	var wg sync.WaitGroup
	for _, s := range h.starts {
		wg.Go(func() {
			time.Sleep(time.Until(s.at))
			lk := service.Open(t, nil)
			defer lk.Close(t.Context())
			h.start(t, lk, s)
		})
	}
	wg.Wait()
}

var errJob = errors.New("the job has failed")

func (h *history) start(t *testing.T, lk *redlock.Locker, s *hostStart) {
	schedule, o := lagging{h.schedule, s.lag}, &every.Options{RetryFailed: h.retryFailed, Wait: s.wait, TTL: ttl}
	job := func(_ context.Context, l *redlock.Lease) (err error) {
		time.Sleep(s.takes)
		s.outcome = s.fate
		s.freed = time.Now()
		switch s.fate {
		case failed:
			err = errJob
		case killed:
			s.freed = s.freed.Add(ttl)
			_, err = l.Handle() // the lease is left to expire
		}
		return err
	}
	s.outcome = skipped
	var err error
	if s.fate == killed { // DoSchedule would clean up after the job
		var run *every.Run
		if run, err = every.StartSchedule(t.Context(), lk, "job", schedule, o); err == nil {
			err = job(t.Context(), run.Lease)
		}
	} else {
		_, err = every.DoSchedule(t.Context(), lk, "job", schedule, o, job)
	}
	switch {
	case errors.As(err, new(*every.OverdueError)):
		s.outcome = overdue
	case errors.Is(err, every.ErrStillRunning):
		s.outcome = gaveUp
	case err != nil && err != errJob && !every.IsSkip(err):
		t.Errorf("the start %+v returned %v, want success, the job's error or a skip", s, err)
	}
}

func (h *history) check(t *testing.T) {
	for _, s := range h.starts {
		t.Logf("%+v", *s)
		var runs, successes int
		var foundRunning, foundOverdue bool
		for _, other := range h.starts {
			lasted := other.freed.Add(time.Second).After(s.at)
			foundOverdue = foundOverdue || other.period < s.period && lasted
			if other.period == s.period && !other.freed.IsZero() {
				runs++
				foundRunning = foundRunning || lasted
				if other.outcome == succeeded {
					successes++
				}
			}
		}
		switch {
		case successes > 1, runs > 1 && !h.retryFailed:
			t.Errorf("period %d was repeated", s.period)
		case s.outcome == skipped && runs == 0:
			t.Errorf("period %d was skipped in silence, and never ran", s.period)
		case s.outcome == skipped && h.retryFailed && successes == 0 && (s.wait > 0 || !foundRunning):
			t.Errorf("period %d has failed, and this host did not retry it", s.period)
		case s.outcome == overdue && !foundOverdue:
			t.Errorf("period %d had a false alarm", s.period)
		}
	}
}
