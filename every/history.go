package every

import (
	"errors"
	"runtime"
	"sync"
	"time"
	"weak"

	"example.com/redlock"
)

const (
	// A lasting problem is reported once per reminderInterval. If it ends and returns, the next report comes after
	// minReportInterval, because hosts with two schedules can take turns at every tick.
	reminderInterval  = time.Hour
	minReportInterval = time.Minute
	// earlySkipLimit is how many early starts must be skipped before the job counts as due too often. One or
	// two may be a retry, or a run by hand.
	earlySkipLimit = 3
	// maxTickSpread is how far apart the goroutines that start a job at one tick may call Start.
	maxTickSpread = 500 * time.Millisecond
	// maxJobs limits the size of a history, because a program can make up names without end.
	maxJobs = 10_000
)

// history remembers how the jobs with fixed periods have started on one Locker. The store cannot show that a job
// is due too often, because one host's second tick looks like another host's first.
type history struct {
	mu   sync.Mutex // guards jobs and its values
	jobs map[string]*jobHistory
}

// histories maps a weak.Pointer[redlock.Locker] to its *history, until the Locker is garbage.
var histories sync.Map

func historyOf(lk *redlock.Locker) *history {
	key := weak.Make(lk)
	h, known := histories.LoadOrStore(key, &history{jobs: make(map[string]*jobHistory)})
	if !known {
		runtime.AddCleanup(lk, histories.Delete, any(key))
	}
	return h.(*history)
}

// record adds a start that ended with err. It returns a report if the job's period does not match its reservation
// or its ticks, unless that was reported recently.
func (h *history) record(name string, f fixed, retryFailed bool, err error) *OverdueError {
	h.mu.Lock()
	defer h.mu.Unlock()
	if overdue, ok := errors.AsType[*OverdueError](err); ok && overdue.isReservation() {
		return h.job(name).unlessRepeated(overdue)
	}
	skip, skipped := errors.AsType[*SkipError](err)
	if err != nil && !skipped { // a retry after an error is not another tick
		return nil
	}
	j := h.job(name)
	early := j.addStart(f)
	// With RetryFailed, a job is meant to start again for as long as hosts may be late.
	retry := skipped && retryFailed && (skip.Since.IsZero() || f.began.Sub(skip.Since) <= f.spread())
	if early && skipped && !retry {
		j.earlySkips++
		j.lastEarlySkip = f.began
		if j.earlySkips >= earlySkipLimit {
			return j.unlessRepeated(newTooOftenError(skip, f.period))
		}
	}
	if j.earlySkips < earlySkipLimit {
		j.quietFor = min(j.quietFor, minReportInterval)
	}
	return nil
}

// job returns the history of the named job. To make room it forgets an arbitrary job, which at worst delays or
// repeats a report. h.mu is held.
func (h *history) job(name string) *jobHistory {
	if j := h.jobs[name]; j != nil {
		return j
	}
	if len(h.jobs) == maxJobs {
		for other := range h.jobs {
			delete(h.jobs, other)
			break
		}
	}
	h.jobs[name] = &jobHistory{}
	return h.jobs[name]
}

// jobHistory is what a history remembers of one job.
type jobHistory struct {
	lastTick time.Time
	// earlySkips counts the skipped starts that came too soon after the previous one.
	earlySkips    int
	lastEarlySkip time.Time
	// No report is made for quietFor after lastReport.
	lastReport time.Time
	quietFor   time.Duration
}

// addStart reports whether f is a new tick, and follows the previous one so soon that a minimum hold can block it.
func (j *jobHistory) addStart(f fixed) (early bool) {
	gap := f.began.Sub(j.lastTick)
	if gap < min(maxTickSpread, f.minHold()/3) {
		return false
	}
	j.lastTick = f.began
	if f.began.Sub(j.lastEarlySkip)-f.period > f.spread() { // a whole period has passed without one
		j.earlySkips = 0
	}
	return gap < f.minHold()+f.minHold()/6 // the hold begins a little after its tick
}

// unlessRepeated returns report, or nil if it is too soon for another one.
func (j *jobHistory) unlessRepeated(report *OverdueError) *OverdueError {
	if time.Since(j.lastReport) < j.quietFor {
		return nil
	}
	j.lastReport, j.quietFor = time.Now(), reminderInterval
	return report
}
