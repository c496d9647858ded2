package memgate_test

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

// A suspended holder loses its lock to another client, and the gate refuses its late write.
func Example_suspendedHolder() {
	ctx := context.Background()
	lk := locktest.InMemory()
	defer lk.Close(ctx)

	run := func() error {
		stock := memgate.New(10) // the resource: ten apples
		unguarded := 10          // the same, without a gate

		// A takes the lock, opens the gate, reads, and decides to sell one.
		a, err := lk.Acquire(ctx, "apples", nil)
		if err != nil {
			return err
		}
		defer a.Release(ctx)
		gateOfA, err := stock.Open(ctx, a.Token())
		if err != nil {
			return err
		}
		var seenByA int
		if err := gateOfA.Do(ctx, func(n *int) error { seenByA = *n; return nil }); err != nil {
			return err
		}

		// A's process is suspended, and its lease ends: here an operator breaks it.
		if err := lk.Break(ctx, "apples", &redlock.BreakOptions{Now: true}); err != nil {
			return err
		}

		// B takes the lock, opens the gate, and sells three.
		b, err := lk.Acquire(ctx, "apples", nil)
		if err != nil {
			return err
		}
		defer b.Release(ctx)
		gateOfB, err := stock.Open(ctx, b.Token())
		if err != nil {
			return err
		}
		if err := gateOfB.Do(ctx, func(n *int) error { *n -= 3; return nil }); err != nil {
			return err
		}
		unguarded -= 3

		// A wakes up and writes what it had computed.
		err = gateOfA.Do(ctx, func(n *int) error { *n = seenByA - 1; return nil })
		unguarded = seenByA - 1
		fmt.Println("A is refused:", errors.Is(err, fence.ErrStale))
		fmt.Println("left without a gate:", unguarded) // B's sale is lost
		return gateOfB.Do(ctx, func(n *int) error { fmt.Println("left:", *n); return nil })
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
	// Output:
	// A is refused: true
	// left without a gate: 9
	// left: 7
}
