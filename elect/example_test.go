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

// A leader that steps down rejoins the election. It is the only candidate here, so it leads again.
func ExampleCandidate_StepDown() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	candidate := elect.New(lk, "scheduler", nil)
	term := 0
	err := candidate.Run(ctx, func(ctx context.Context, l *redlock.Lease) error {
		term++
		fmt.Println("term", term, "begins")
		if term == 2 {
			return nil // returning during a term leaves the election
		}
		candidate.StepDown() // for example, because a health check has failed
		<-ctx.Done()
		fmt.Println(context.Cause(ctx))
		return nil
	})
	fmt.Println("error:", err)
	// Output:
	// term 1 begins
	// stepped down
	// term 2 begins
	// error: <nil>
}
