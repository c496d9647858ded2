package gocronlock_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"github.com/go-co-op/gocron/v2"

	gocronlock "example.com/redlock/contrib/gocron"
	"example.com/redlock/locktest"
)

// runScheduler runs the jobs of s whenever this instance leads, until ctx ends.
func runScheduler(ctx context.Context, s gocron.Scheduler, elector *gocronlock.Elector) error {
	s.Start()
	err := elector.Run(ctx) // resigns before Shutdown waits for running jobs
	return errors.Join(err, s.Shutdown())
}

func ExampleNewElector() {
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(context.Background())
	ctx, stop := context.WithCancel(context.Background()) // a service calls signal.NotifyContext
	defer stop()

	elector := gocronlock.NewElector(lk, "scheduler", nil)
	s, err := gocron.NewScheduler(gocron.WithDistributedElector(elector))
	if err != nil {
		log.Fatal(err)
	}
	_, err = s.NewJob(gocron.DurationJob(100*time.Millisecond), gocron.NewTask(sync.OnceFunc(func() {
		fmt.Println("the leader ran the job")
		stop()
	})))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(runScheduler(ctx, s, elector))
	// Output:
	// the leader ran the job
	// context canceled
}
