package once_test

import (
	"context"
	"fmt"
	"log"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/once"
)

// Every replica of a service calls Do at start-up. One migrates the database, and the others wait for it.
func ExampleDo() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	version := 6 // stands for a row in the database
	upToDate := func(context.Context) (bool, error) { return version >= 7, nil }
	migrate := func(context.Context, *redlock.Lease) error {
		version = 7
		return nil
	}
	for _, replica := range []string{"a", "b"} {
		ran, err := once.Do(ctx, lk, "migrate", nil, upToDate, migrate)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("replica", replica, "has migrated:", ran)
	}
	// Output:
	// replica a has migrated: true
	// replica b has migrated: false
}
