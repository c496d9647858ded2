// Command nightly shows a job that three hosts start, and that runs once.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

func main() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)
	for _, host := range []string{"a", "b", "c"} {
		fmt.Println("it is 3:00 on host", host)
		if err := atThree(ctx, lk); err != nil {
			log.Fatal(err)
		}
	}
}

// schedule could also be the result of ParseStandard("CRON_TZ=UTC 0 3 * * *") in robfig/cron.
var schedule = daily{at: 3 * time.Hour}

// daily is due once a day, at a time after midnight in UTC.
type daily struct{ at time.Duration }

// Next implements every.Schedule.
func (d daily) Next(t time.Time) time.Time {
	const day = 24 * time.Hour
	return t.Add(-d.at).Truncate(day).Add(day + d.at)
}

// atThree is what the scheduler of each host calls.
func atThree(ctx context.Context, lk *redlock.Locker) error {
	ran, err := every.DoSchedule(ctx, lk, "nightly", schedule, nil, func(ctx context.Context, l *redlock.Lease) error {
		return backup(ctx)
	})
	if !ran && err == nil {
		fmt.Println("  skipped: the backup has already run, or is running")
	}
	return err
}

func backup(context.Context) error {
	fmt.Println("  making the backup")
	return nil
}
