// Command leader shows three candidates. Each leads for a moment and shuts down, and the next takes over.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/locktest"
)

func main() {
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(context.Background())
	var hosts sync.WaitGroup
	for _, address := range []string{"a:8080", "b:8080", "c:8080"} {
		ctx, shutDown := context.WithCancel(context.Background())
		serve := func(ctx context.Context) error {
			fmt.Println(address, "leads")
			time.AfterFunc(100*time.Millisecond, shutDown)
			<-ctx.Done()
			fmt.Println(address, "stops")
			return nil
		}
		hosts.Go(func() {
			if err := lead(ctx, lk, address, serve); !errors.Is(err, context.Canceled) {
				log.Fatal(err)
			}
		})
	}
	hosts.Wait()
}

// lead runs serve whenever this host leads, until ctx ends.
func lead(ctx context.Context, lk *redlock.Locker, address string, serve func(context.Context) error) error {
	candidate := elect.New(lk, "scheduler", &elect.Options{Owner: address})
	return candidate.Run(ctx, func(ctx context.Context, l *redlock.Lease) error {
		return serve(ctx) // must return when ctx is cancelled
	})
}
