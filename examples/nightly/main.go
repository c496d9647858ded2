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

// atThree is what the scheduler of each host calls.
func atThree(ctx context.Context, lk *redlock.Locker) error {
	ran, err := every.Do(ctx, lk, "nightly", 24*time.Hour, nil, func(ctx context.Context, l *redlock.Lease) error {
		return backup(ctx)
	})
	if !ran && err == nil {
		fmt.Println("  another host has this night")
	}
	return err
}

func backup(context.Context) error {
	fmt.Println("  making the backup")
	return nil
}
