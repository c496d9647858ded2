// Command slots shows six imports, of which at most three run at a time.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

func main() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)
	var hosts sync.WaitGroup
	for i := range 6 {
		hosts.Go(func() {
			if err := importWhenFree(ctx, lk, fmt.Sprintf("part%d.csv", i)); err != nil {
				log.Fatal(err)
			}
		})
	}
	hosts.Wait()
}

// importWhenFree waits in the queue for one of three slots.
func importWhenFree(ctx context.Context, lk *redlock.Locker, file string) error {
	imports, err := semaphore.New(lk, "import", 3)
	if err != nil {
		return err
	}
	return imports.Do(ctx, nil, func(ctx context.Context, slot *semaphore.Slot) error {
		return load(ctx, file, slot.Index)
	})
}

func load(ctx context.Context, file string, slot int) error {
	fmt.Println("slot", slot, "begins", file)
	defer fmt.Println("slot", slot, "ends", file)
	select {
	case <-time.After(200 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
