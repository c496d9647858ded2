// Command fenced shows a holder that sleeps past the end of its lock. A gate refuses its late write.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/fence/memgate"
	"example.com/redlock/locktest"
)

func main() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)
	stock := memgate.New(10)

	// While the first seller sleeps, an operator breaks its lock, and a second one sells.
	sleep := func() {
		if err := lk.Break(ctx, "apples", &redlock.BreakOptions{Now: true}); err != nil {
			log.Fatal(err)
		}
		fmt.Println("the second seller has sold:", sellOne(ctx, lk, stock, func() {}) == nil)
	}
	err := sellOne(ctx, lk, stock, sleep)
	fmt.Println("the first seller is refused:", errors.Is(err, fence.ErrStale))
}

// sellOne takes an apple from the stock. delay stands for whatever may hold a process up.
func sellOne(ctx context.Context, lk *redlock.Locker, stock *memgate.Gate[int], delay func()) error {
	return lk.Do(ctx, "apples", nil, func(ctx context.Context, l *redlock.Lease) error {
		writer, err := stock.Open(ctx, l.Token())
		if err != nil {
			return err
		}
		delay()
		return writer.Do(ctx, func(apples *int) error { // fence.ErrStale if a later holder has opened the gate
			*apples--
			return nil
		})
	})
}
