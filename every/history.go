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
	// reminderInterval is how often a lasting problem is reported.
	reminderInterval = time.Hour
	// minReportInterval limits the reports of new reservations, which a host with the old period makes at each tick.
	minReportInterval = time.Minute
	// lostTickLimit is how many early starts must be skipped before the job counts as due too often. One or
	// two may be a retry, or a run by hand.
	lostTickLimit = 3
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
		return h.job(name).blockedBy(overdue)
	}
	skip, skipped := errors.AsType[*SkipError](err)
	if err != nil && !skipped { // a retry after an error is not another tick
		return nil
	}
	j := h.job(name)
	early := j.addStart(f)
	switch {
	case !early || !skipped:
		return nil
	case skip.KeptUntil.IsZero(): // a shorter period would not help, because runs never overlap
		return nil
	case retryFailed && (skip.Since.IsZero() || f.began.Sub(skip.Since) <= f.spread()): // such a job is meant to be started again
		return nil
	}
	return j.lostTick(skip, f.period)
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
	// lostTicks counts the early starts that were skipped since the last report of them.
	lostTicks int
	// reservedUntil identifies the reservation that was last reported.
	reservedUntil time.Time
	lastReport    time.Time
}

// addStart reports whether f is a new tick, and follows the previous one so soon that a minimum hold can block it.
func (j *jobHistory) addStart(f fixed) (early bool) {
	gap := f.began.Sub(j.lastTick)
	if gap < min(maxTickSpread, f.minHold()/3) {
		return false
	}
	j.lastTick = f.began
	return gap < f.minHold()+f.minHold()/6 // the hold begins a little after its tick
}

// blockedBy returns the report of an old reservation, or nil if it is too soon for another report.
func (j *jobHistory) blockedBy(report *OverdueError) *OverdueError {
	interval := minReportInterval
	if report.KeptUntil.Sub(j.reservedUntil).Abs() <= holdRounding {
		interval = reminderInterval
	}
	if time.Since(j.lastReport) < interval {
		return nil
	}
	j.reservedUntil, j.lastReport = report.KeptUntil, time.Now()
	return report
}

// lostTick counts an early start that was skipped, and returns a report if one is due.
func (j *jobHistory) lostTick(skip *SkipError, period time.Duration) *OverdueError {
	j.lostTicks++
	if j.lostTicks < lostTickLimit || time.Since(j.lastReport) < reminderInterval {
		return nil
	}
	j.lostTicks, j.lastReport = 0, time.Now()
	return newTooOftenError(skip, period)
}
