package gocronlock

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/google/uuid"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/ticktest"
	"example.com/redlock/internal/testutil/need"
)

func TestThreeInstancesOnRedisRunEachTickOnce(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	var ticks ticktest.Log
	for _, instance := range ticktest.Start(t) {
		var (
			ran atomic.Bool
			end func(ran bool)
		)
		after := func(uuid.UUID, string) { end(ran.Swap(false)) }
		watched := gocron.WithEventListeners(
			gocron.BeforeJobRuns(func(uuid.UUID, string) {
				due := time.Now().Add(instance.Lag)
				await.True(t, ticktest.Patience, "the instance's clock shows the tick", func() bool { return !time.Now().Before(due) })
				end = ticks.Begin()
			}),
			gocron.AfterJobRuns(after),
			gocron.AfterJobRunsWithError(func(id uuid.UUID, name string, _ error) { after(id, name) }))
		s := newScheduler(t)
		must(NewJob(s, instance.Locker, "report", "* * * * * *", nil, func(context.Context, *redlock.Lease) error {
			ran.Store(true)
			return nil
		}, watched, gocron.WithSingletonMode(gocron.LimitModeReschedule)))
		s.Start()
	}
	ticks.WantOnce(t, 3)
}

// watchedElector records the answer at each tick.
type watchedElector struct {
	elector *Elector
	ticks   *ticktest.Log
	runs    atomic.Int32
	resign  func()
}

func (w *watchedElector) IsLeader(ctx context.Context) error {
	end := w.ticks.Begin()
	err := w.elector.IsLeader(ctx)
	end(err == nil)
	return err
}

func TestThreeElectorsOnRedisRunEachTickOnceBeforeAndAfterAChangeOfLeader(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	var ticks ticktest.Log
	var candidates []*watchedElector
	for _, instance := range ticktest.Start(t) {
		w := &watchedElector{elector: NewElector(instance.Locker, "scheduler", nil), ticks: &ticks}
		w.resign = campaign(t, w.elector)
		task := func(context.Context) { w.runs.Add(1) }
		start(t, gocron.WithDistributedElector(w), gocron.DurationJob(ticktest.Period), task, aligned(ticktest.Period, instance.Lag))
		candidates = append(candidates, w)
	}
	for range 2 {
		var i int
		await.True(t, ticktest.Patience, "an instance leads", func() bool {
			i = slices.IndexFunc(candidates, func(w *watchedElector) bool { return w.elector.IsLeader(t.Context()) == nil })
			return i >= 0
		})
		leader := candidates[i]
		candidates = slices.Delete(candidates, i, i+1)
		ticks.WantOnce(t, 2)
		await.True(t, ticktest.Patience, "the leader has run the job", func() bool { return leader.runs.Load() >= 2 })
		for _, follower := range candidates {
			if runs := follower.runs.Load(); runs > 0 {
				t.Errorf("a follower ran the job %d times", runs)
			}
		}
		leader.resign() // its scheduler goes on, and must skip
		if err := leader.elector.IsLeader(t.Context()); !errors.Is(err, ErrNotLeader) {
			t.Errorf("after Run, IsLeader returns %v", err)
		}
	}
}
