package cronlock_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	cronlock "example.com/redlock/contrib/cron"
	"example.com/redlock/locktest"
)

func ExampleNewJob() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	job, err := cronlock.NewJob(ctx, lk, "backup", 24*time.Hour, nil, func(ctx context.Context, l *redlock.Lease) error {
		fmt.Println("making the backup") // ctx ends with the lease, and l.Token() fences writes
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	c := cron.New(cron.WithLocation(time.UTC))
	if _, err := c.AddJob("0 3 * * *", job); err != nil {
		log.Fatal(err)
	}
	c.Start()

	job.Run() // as this instance does at 3:00
	job.Run() // as another does a moment later

	<-c.Stop().Done()
	// Output: making the backup
}
