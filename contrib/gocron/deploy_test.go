package gocronlock_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-co-op/gocron/v2"

	gocronlock "example.com/redlock/contrib/gocron"
	"example.com/redlock/locktest"
)

// drainingScheduler shuts down as if it had to wait for a long job. With a real job, gocron 2.16
// would wait in a busy loop, in which virtual time stands still.
type drainingScheduler struct{ gocron.Scheduler }

func (s drainingScheduler) Shutdown() error {
	defer time.Sleep(7 * time.Second)
	return s.Scheduler.Shutdown()
}

// startInstance counts a run each second while the instance leads.
func startInstance(t *testing.T, service *locktest.Service, runs *atomic.Int32) (stop func()) {
	elector := gocronlock.NewElector(service.Open(t, nil), "scheduler", nil)
	s, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.NewJob(gocron.CronJob("* * * * * *", true), gocron.NewTask(func() { runs.Add(1) })); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = runScheduler(ctx, drainingScheduler{s}, elector) })
	t.Cleanup(running.Wait)
	return stop
}

func TestADeployLosesOnlyATickThatFallsIntoTheHandOver(t *testing.T) {
	for beforeTick, want := range map[time.Duration]int32{200 * time.Millisecond: 10, time.Millisecond: 9} {
		synctest.Test(t, func(t *testing.T) {
			_, service := locktest.New(t, 3, nil)
			for _, node := range service.Nodes {
				node.Delay(20 * time.Millisecond)
			}
			var runs atomic.Int32
			stopOld := startInstance(t, service, &runs)
			time.Sleep(2 * time.Second)
			startInstance(t, service, &runs)
			time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(3*time.Second - beforeTick)))
			runs.Store(0)
			stopOld()
			time.Sleep(10 * time.Second)
			if got := runs.Load(); got != want {
				t.Errorf("stopped %v before a tick: %d of 10 ticks ran, want %d", beforeTick, got, want)
			}
		})
	}
}
