package gocronlock

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/locktest"
)

// campaign runs e until resign is called, or the test ends.
func campaign(t *testing.T, e *Elector) (resign func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := e.Run(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("Run returned %v", err)
		}
	})
	t.Cleanup(running.Wait)
	return func() {
		cancel()
		running.Wait()
	}
}

var everyMinute = gocron.CronJob("* * * * *", false)

func TestNoJobsRunInAnOutageAndTheLogSaysWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := captureLog(t)
		lk, service := locktest.New(t, 1, nil)
		elector := NewElector(lk, "scheduler", nil)
		campaign(t, elector)
		var runs atomic.Int32
		start(t, gocron.WithDistributedElector(elector), everyMinute, func(context.Context) { runs.Add(1) })
		time.Sleep(30 * time.Second)
		for _, minute := range []struct {
			down bool
			want int32
		}{{false, 1}, {true, 0}, {true, 0}, {false, 1}, {true, 0}, {false, 1}} {
			service.Nodes[0].Down(minute.down)
			time.Sleep(time.Minute)
			if got := runs.Swap(0); got != minute.want {
				t.Errorf("%d runs in a minute with %+v", got, minute)
			}
		}
		if strings.Count(out.String(), "scheduler election failed") != 2 {
			t.Errorf("want one line for each outage, but the log is:\n%s", out)
		}
	})
}

func TestIsLeaderAnswersFromMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		elector := NewElector(lk, "scheduler", nil)
		campaign(t, elector)
		time.Sleep(time.Second)
		service.Nodes[0].Freeze()
		defer service.Nodes[0].Thaw()
		asked := time.Now()
		if err := elector.IsLeader(t.Context()); err != nil || time.Since(asked) > 0 {
			t.Errorf("IsLeader returned %v after %v", err, time.Since(asked))
		}
	})
}

func TestRunReturnsWhatNoRetryCures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, _ := locktest.New(t, 1, nil)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := NewElector(lk, "scheduler", &elect.Options{TTL: -1}).Run(ctx); !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("got %v, want ErrBadOption", err)
		}
	})
}

func TestAJobThatIsDueAtTheStartRunsOnce(t *testing.T) {
	for _, quarantined := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			_, service := locktest.New(t, 1, nil)
			service.Nodes[0].Delay(10 * time.Millisecond)
			if quarantined {
				service.Nodes[0].Restart(false)
			}
			var runs atomic.Int32
			for range 2 {
				elector := NewElector(service.Open(t, nil), "scheduler", nil)
				start(t, gocron.WithDistributedElector(elector), gocron.DurationJob(time.Hour), func(context.Context) { runs.Add(1) }, atOnce)
				resign := campaign(t, elector)
				defer resign()
			}
			time.Sleep(time.Minute)
			if runs.Load() != 1 {
				t.Errorf("in quarantine %v: the job ran %d times, want once", quarantined, runs.Load())
			}
		})
	}
}
