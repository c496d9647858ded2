package every_test

import (
	"context"
	"fmt"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

func Example() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	for _, host := range []string{"a", "b"} { // each has this in its schedule for 3:00
		ran, err := every.Do(ctx, lk, "nightly", 24*time.Hour, nil, func(ctx context.Context, l *redlock.Lease) error {
			fmt.Println("making the backup")
			return nil
		})
		fmt.Println(host, ran, err)
	}
	// Output:
	// making the backup
	// a true <nil>
	// b false <nil>
}
