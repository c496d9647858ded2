package gocronlock_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/go-co-op/gocron/v2"

	gocronlock "example.com/redlock/contrib/gocron"
	"example.com/redlock/locktest"
)

func ExampleNewLocker() {
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(context.Background())

	locker, err := gocronlock.NewLocker(lk, 24*time.Hour, nil)
	if err != nil {
		log.Fatal(err)
	}
	s, err := gocron.NewScheduler(gocron.WithDistributedLocker(locker), gocron.WithLocation(time.UTC))
	if err != nil {
		log.Fatal(err)
	}
	defer s.Shutdown() // before lk.Close

	done := make(chan string, 1)
	job, err := s.NewJob(gocron.CronJob("0 3 * * *", false), gocron.NewTask(func() { done <- "made the backup" }), gocron.WithName("backup"))
	if err != nil {
		log.Fatal(err)
	}
	s.Start()
	if err := job.RunNow(); err != nil { // so that the example need not wait until 3:00
		log.Fatal(err)
	}
	fmt.Println(<-done)
	// Output: made the backup
}
