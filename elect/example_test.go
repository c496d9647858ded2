package elect_test

import (
	"context"
	"fmt"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/locktest"
)

func Example() {
	ctx, shutDown := context.WithCancel(context.Background())
	defer shutDown()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	candidate := elect.New(lk, "scheduler", &elect.Options{Owner: "10.0.0.7:8080"})
	err := candidate.Run(ctx, func(ctx context.Context, l *redlock.Lease) error {
		fmt.Println(candidate.Leader(), "leads")
		shutDown()
		<-ctx.Done() // a leader works until its context ends
		return nil
	})
	fmt.Println(err)
	// Output:
	// 10.0.0.7:8080 leads
	// context canceled
}
