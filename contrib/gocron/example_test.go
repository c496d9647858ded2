package gocronlock_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/go-co-op/gocron/v2"

	"example.com/redlock"
	gocronlock "example.com/redlock/contrib/gocron"
	"example.com/redlock/locktest"
)

func ExampleNewJob() {
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(context.Background())

	s, err := gocron.NewScheduler(gocron.WithLocation(time.UTC))
	if err != nil {
		log.Fatal(err)
	}
	defer s.Shutdown() // before lk.Close

	done := make(chan string, 1)
	job, err := gocronlock.NewJob(s, lk, "backup", "0 3 * * *", nil, func(ctx context.Context, l *redlock.Lease) error {
		done <- "made the backup" // ctx ends with the lease, and l.Token() fences writes
		return nil
	})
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
