// Command skip does some work only if no other process is doing it.
package main

import (
	"context"
	"fmt"
	"log"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

func main() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	rival, err := lk.Acquire(ctx, "cleanup", nil) // as another process would
	must(err)
	must(cleanUpUnlessBusy(ctx, lk))
	must(rival.Release(ctx))
	must(cleanUpUnlessBusy(ctx, lk))
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func cleanUpUnlessBusy(ctx context.Context, lk *redlock.Locker) error {
	ran, err := lk.TryDo(ctx, "cleanup", nil, func(ctx context.Context, l *redlock.Lease) error {
		return cleanUp(ctx) // ctx ends with the caller's context, and when the lock is lost
	})
	if err == nil && !ran {
		fmt.Println("skipped: another process is cleaning up")
	}
	return err // for example an outage, which is no reason to skip silently
}

func cleanUp(context.Context) error {
	fmt.Println("cleaning up")
	return nil
}
