package semaphore_test

import (
	"context"
	"fmt"
	"log"
	"sync"

	"example.com/redlock/locktest"
	"example.com/redlock/semaphore"
)

func Example() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	imports, err := semaphore.New(lk, "import", 2)
	if err != nil {
		log.Fatal(err)
	}
	for range 3 {
		slot, err := imports.TryAcquire(ctx, nil)
		if err != nil {
			fmt.Println(err)
			break
		}
		defer slot.Release(ctx)
		fmt.Println("slot", slot.Index, "is the lock", slot.Name())
	}
	// Output:
	// slot 0 is the lock import#0
	// slot 1 is the lock import#1
	// redlock: acquire "import": every slot (of 2) is held by another client
}

// Do waits for a free slot, so at most two of these imports run at the same time.
func ExampleSemaphore_Do() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	imports, err := semaphore.New(lk, "import", 2)
	if err != nil {
		log.Fatal(err)
	}
	var wg sync.WaitGroup
	for _, file := range []string{"a.csv", "b.csv", "c.csv"} {
		wg.Go(func() {
			err := imports.Do(ctx, nil, func(ctx context.Context, slot *semaphore.Slot) error {
				fmt.Println("importing", file) // ctx is cancelled if the slot is lost
				return nil
			})
			if err != nil {
				fmt.Println(file, err)
			}
		})
	}
	wg.Wait()
	// Unordered output:
	// importing a.csv
	// importing b.csv
	// importing c.csv
}
