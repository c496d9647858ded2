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

func ExampleAddJob() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	c := cron.New(cron.WithLocation(time.UTC))
	id, err := cronlock.AddJob(ctx, c, lk, "backup", "0 3 * * *", nil, func(ctx context.Context, l *redlock.Lease) error {
		fmt.Println("making the backup") // ctx ends with the lease, and l.Token() fences writes
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	c.Start()

	c.Entry(id).Job.Run() // so that the example need not wait until 3:00

	<-c.Stop().Done()
	// Output: making the backup
}
