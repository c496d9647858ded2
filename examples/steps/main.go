// Command steps shows a lock that one step of a pipeline takes, and that a later one releases.
package main

import (
	"context"
	"fmt"
	"log"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

func main() {
	ctx := context.Background()
	lk := locktest.InMemory() // each step is a process that calls redlock.Open
	defer lk.Close(ctx)
	handle, err := firstStep(ctx, lk, 30*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	show(ctx, lk, "between the steps")
	if err := lastStep(ctx, lk, handle); err != nil {
		log.Fatal(err)
	}
	show(ctx, lk, "after the last")
}

func firstStep(ctx context.Context, lk *redlock.Locker, ttl time.Duration) (handle string, err error) {
	lease, err := lk.Acquire(ctx, "deploy", &redlock.AcquireOptions{TTL: ttl, Owner: "pipeline-812"})
	if err != nil {
		return "", err
	}
	return lease.Handle()
}

func lastStep(ctx context.Context, lk *redlock.Locker, handle string) error {
	return lk.ReleaseHandle(ctx, handle)
}

func show(ctx context.Context, lk *redlock.Locker, when string) {
	status, err := lk.Inspect(ctx, "deploy")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%s: held %v, by %q\n", when, status.Held, status.Owner)
}
