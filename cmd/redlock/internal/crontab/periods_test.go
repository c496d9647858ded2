package crontab

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/wait"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

const defaultSeeds = 150

var seeds = flag.Uint64("seeds", defaultSeeds, "how many histories TestNoPeriodIsRepeatedOrLostInSilence plays")

// The promise of docs/promises.md, "Once for each period", in virtual time. Each history has an interval, or a random
// schedule with a few periods around a change of the clocks. Hosts start early, on time, late, by hand or not at
// all, and their clocks differ. Their jobs succeed, fail, hang into the next period, are killed, or are stopped by
// a deploy. In half of the histories, Redis restarts.
func TestNoPeriodIsRepeatedOrLostInSilence(t *testing.T) {
	seen, played := make(map[outcome]int), 0
	for seed := range testaid.Sample(*seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			cryptotest.SetGlobalRandom(t, seed)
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
	for _, o := range []outcome{succeeded, failed, killed, deployed, skipped, warned, overdue, gaveUp, unfinished, dataLost, unavailable} {
		if seen[o] == 0 && played >= defaultSeeds {
			t.Errorf("no start has ended as %q", o)
		}
	}
}

// outcome is how a start has ended.
type outcome string

const (
	succeeded outcome = "succeeded"
	killed    outcome = "killed"
	skipped   outcome = "skipped"

	// The rest are reports.
	failed      outcome = "failed"
	deployed    outcome = "stopped by a deploy"
	warned      outcome = "skipped, and saw the run fail"
	overdue     outcome = "overdue"
	gaveUp      outcome = "gave up"
	unfinished  outcome = "unfinished"
	dataLost    outcome = "data lost"
	unavailable outcome = "unavailable"
)

func (o outcome) isReport() bool { return o != succeeded && o != killed && o != skipped }

// hostStart is one start of the job.
type hostStart struct {
	// period indexes history.ticks.
	period int
	at     time.Time
	// lag is how far the host's clock is behind.
	lag  time.Duration
	wait time.Duration
	// stays is how long the host keeps watching after a skip. It is 0 for a command, which exits.
	stays time.Duration
	// If the job runs, it ends with fate after takes.
	takes time.Duration
	fate  outcome

	outcome outcome
	// ended is when its job ended, or zero if that never began.
	ended time.Time
	// spills is set if a quarantine has delayed its job until the boundary, so that hosts may count it for the next period.
	spills bool
}

func (s *hostStart) String() string {
	const format = "Jan 2 15:04:05.000"
	return fmt.Sprintf("period %d at %s (lag %v, wait %v, stays %v): %s; its job ended at %s",
		s.period, s.at.UTC().Format(format), s.lag, s.wait, s.stays, s.outcome, s.ended.UTC().Format(format))
}

// restart is a restart of the first few nodes.
type restart struct {
	at        time.Time
	nodes     int
	keepsData bool
}

type history struct {
	schedule    every.Schedule
	ticks       []time.Time
	nodes       int
	retryFailed bool
	starts      []*hostStart
	restarts    []restart
}

const (
	ttl = 20 * time.Second
	// longestJob bounds the renewals, which take most of the test's time.
	longestJob = 5 * time.Minute
)

func pick[T any](r *rand.Rand, values ...T) T { return values[r.IntN(len(values))] }

func upTo(r *rand.Rand, d time.Duration) time.Duration { return time.Duration(r.Int64N(int64(d))) }

func drawHistory(t *testing.T, r *rand.Rand) *history {
	h := &history{nodes: pick(r, 1, 1, 3), retryFailed: pick(r, true, false, false)}
	if r.IntN(4) == 0 {
		h.drawInterval(t, r)
	} else {
		h.drawSchedule(t, r)
	}
	restarts := pick(r, true, false)
	for period := 1; period < len(h.ticks)-1; period++ {
		for range r.IntN(5) {
			s := h.drawStart(r, period)
			h.starts = append(h.starts, s)
			if restarts && r.IntN(5) == 0 {
				at := s.at.Add(upTo(r, pick(r, time.Second, time.Minute, 2*longestJob)) - pick(r, 0, 0, 30*time.Second))
				h.restarts = append(h.restarts, restart{at: at, nodes: 1 + r.IntN(h.nodes), keepsData: r.IntN(4) == 0})
			}
		}
	}
	t.Logf("%d nodes, retry failed: %v", h.nodes, h.retryFailed)
	return h
}

// drawInterval chooses among the intervals whose margin is a sixth, because a lagging schedule is no every.Interval.
func (h *history) drawInterval(t *testing.T, r *rand.Rand) {
	d := pick(r, time.Minute, 90*time.Second, 2*time.Minute)
	h.schedule = every.Interval(d)
	for i := range time.Duration(9) {
		h.ticks = append(h.ticks, time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC).Add(i*d))
	}
	t.Logf("every %v", d)
}

func (h *history) drawSchedule(t *testing.T, r *rand.Rand) {
	text := fmt.Sprintf("CRON_TZ=%s %s %s * * %s",
		pick(r, "Europe/Berlin", "America/New_York", "America/Santiago", "Australia/Lord_Howe"),
		pick(r, "*", fmt.Sprint("*/", 2+r.IntN(30)), "0", fmt.Sprint(r.IntN(60)), fmt.Sprint(r.IntN(60), ",", r.IntN(60))),
		pick(r, "*", "2", "1-3", "0,23", fmt.Sprint(r.IntN(24))),
		pick(r, "*", "*", "*", "1-5", "6-7"))
	s := mustParse(t, text)
	_, change := time.Date(2027+r.IntN(3), pick(r, time.February, time.July), 1, 0, 0, 0, 0, s.zone).ZoneBounds()
	h.schedule, h.ticks = s, daemonTicks(s, change)
	t.Logf("%s around %v", text, change)
}

// begin returns when a period begins, as the manual defines it.
func (h *history) begin(period int) time.Time {
	return h.ticks[period].Add(-min(h.ticks[period].Sub(h.ticks[period-1])/6, time.Minute))
}

func (h *history) drawStart(r *rand.Rand, period int) *hostStart {
	const maxLag = time.Second // no start is so near the edge that the hosts disagree about its period
	tick, first, last := h.ticks[period], h.begin(period).Add(2*maxLag), h.begin(period+1).Add(-3*maxLag)
	s := &hostStart{
		period: period,
		at:     pick(r, tick, tick, first, first.Add(upTo(r, tick.Sub(first))), tick.Add(upTo(r, last.Sub(tick))), last),
		lag:    pick(r, 0, upTo(r, maxLag), -upTo(r, maxLag)),
		stays:  pick(r, 0, 0, time.Minute, 2*longestJob),
		takes:  upTo(r, pick(r, time.Second, 20*time.Second, longestJob)),
		fate:   pick(r, succeeded, succeeded, succeeded, failed, killed, deployed),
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
	every.Schedule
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
	for _, r := range h.restarts {
		wg.Go(func() {
			time.Sleep(time.Until(r.at))
			t.Logf("%d nodes restart at %v, with their data: %v", r.nodes, r.at.UTC(), r.keepsData)
			for _, node := range service.Nodes[:r.nodes] {
				node.Restart(r.keepsData)
			}
		})
	}
	for _, s := range h.starts {
		wg.Go(func() {
			time.Sleep(time.Until(s.at))
			lk := service.Open(t, &redlock.Options{Logger: slog.New(slog.DiscardHandler)})
			defer lk.Close(t.Context())
			h.start(t, lk, s)
		})
	}
	wg.Wait()
}

var errJob = errors.New("the job has failed")

func (h *history) start(t *testing.T, lk *redlock.Locker, s *hostStart) {
	schedule, o := h.schedule, &every.Options{RetryFailed: h.retryFailed, Wait: s.wait, TTL: ttl}
	if s.lag != 0 {
		schedule = lagging{schedule, s.lag}
	}
	warning := make(chan error, 1)
	if s.stays > 0 {
		o.OnUnfinished = func(err error) { warning <- err }
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	job := func(ctx context.Context, _ *redlock.Lease) error {
		defer func() { s.ended = time.Now() }()
		s.spills = time.Now().After(h.begin(s.period + 1).Add(-time.Second))
		s.outcome = failed
		if !wait.Sleep(ctx, s.takes) {
			return ctx.Err()
		}
		switch s.outcome = s.fate; s.fate {
		case failed:
			return errJob
		case deployed:
			stop()
			return ctx.Err()
		case killed:
			leases := hidden.LiveLeases(lk)
			slices.SortFunc(leases, func(a, b *redlock.Lease) int { return strings.Compare(b.Name(), a.Name()) }) // the mark first
			for _, l := range leases {
				_, _ = l.Handle() // the lease is left to expire
			}
		}
		return nil
	}
	s.outcome = skipped
	var err error
	if s.fate == killed { // DoSchedule would clean up after the job
		var run *every.Run
		if run, err = every.StartSchedule(ctx, lk, "job", schedule, o); err == nil {
			err = job(run.Lease.Context(), run.Lease)
		}
	} else {
		_, err = every.DoSchedule(ctx, lk, "job", schedule, o, job)
	}
	switch {
	case !s.ended.IsZero():
		if s.outcome == succeeded && err != nil && len(h.restarts) == 0 {
			t.Errorf("the start in %v returned %v after a success", s, err)
		}
	case err == nil, errors.As(err, new(*every.SkipError)):
		select {
		case <-warning:
			s.outcome = warned
		case <-time.After(s.stays):
		}
	case errors.As(err, new(*every.OverdueError)):
		s.outcome = overdue
	case errors.Is(err, every.ErrStillRunning):
		s.outcome = gaveUp
	case errors.Is(err, every.ErrUnfinished):
		s.outcome = unfinished
	case errors.Is(err, every.ErrDataLost):
		s.outcome = dataLost
	default:
		t.Logf("the start at %v returned %v", s.at, err)
		s.outcome = unavailable
	}
}

// restartsNear reports whether a restart has come during a period, or may have caused a quarantine in it.
func (h *history) restartsNear(period int, before time.Duration) bool {
	return slices.ContainsFunc(h.restarts, func(r restart) bool {
		return r.at.After(h.begin(period).Add(-before)) && r.at.Before(h.begin(period+1).Add(ttl))
	})
}

func (h *history) check(t *testing.T) {
	const (
		clocks  = 3 * time.Second // covers the hosts' clocks and requests
		noticed = ttl + ttl/2     // how long after a death all hosts have noticed it
		always  = 365 * 24 * time.Hour
	)
	for _, s := range h.starts {
		t.Log(s)
		var runs, successes int
		var reported, foundAlive, foundOverdue, sawDeath bool
		for _, other := range h.starts {
			foundOverdue = foundOverdue || other.period < s.period && other.ended.Add(ttl+clocks).After(s.at)
			foundAlive = foundAlive || other.spills && other.period+1 == s.period
			if other.period != s.period {
				continue
			}
			reported = reported || other.outcome.isReport()
			if !other.ended.IsZero() {
				runs++
			}
			if other.outcome == succeeded {
				successes++
			}
			// A host that holds the lock counts as running, even if a restart then keeps it from reserving the period.
			foundAlive = foundAlive || !other.ended.IsZero() && !other.ended.Before(s.at) || other.outcome == unavailable && !other.at.After(s.at)
			seen := other.ended.Add(noticed)
			// After its period, a run whose lease Redis loses looks as if it had ended. It is overdue by then.
			obscured := len(h.restarts) > 0 && seen.After(h.begin(s.period+1))
			sawDeath = sawDeath || other.outcome == killed && other.ended.After(s.at) && seen.Before(s.at.Add(s.stays)) && !obscured
		}
		undisturbed := !h.restartsNear(s.period, always)
		switch {
		case runs > 1 && !h.retryFailed, successes > 1 && !h.restartsNear(s.period, 0):
			t.Errorf("period %d was repeated", s.period)
		case s.outcome == skipped && successes == 0 && (!foundAlive || s.wait > 0):
			t.Errorf("period %d was skipped, although its job had not succeeded and was not running", s.period)
		case s.outcome == skipped && successes == 0 && sawDeath && !reported:
			t.Errorf("the job of period %d died in silence, although a host was watching", s.period)
		case s.outcome == dataLost && !h.restartsNear(s.period, clocks),
			s.outcome == overdue && !foundOverdue && undisturbed,
			(s.outcome == unfinished || s.outcome == warned) && successes > 0 && !h.retryFailed && !h.restartsNear(s.period, 0),
			s.outcome == unavailable && undisturbed && s.at.Add(s.wait+noticed).Before(h.begin(s.period+1)):
			t.Errorf("period %d had a false alarm: %s", s.period, s.outcome)
		}
	}
}
