package every_test

import (
	"context"
	"errors"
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

	for _, host := range []string{"a", "b"} { // each calls this from its own time.Ticker
		ran, err := every.Do(ctx, lk, "sweep", 12*time.Hour, nil, func(ctx context.Context, l *redlock.Lease) error {
			fmt.Println("deleting old sessions")
			return nil
		})
		fmt.Println(host, ran, err)
	}
	// Output:
	// deleting old sessions
	// a true <nil>
	// b false <nil>
}

// With RetryFailed, a failed run does not use up the period, so the next host runs the job.
func ExampleDo_retryFailed() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	options := &every.Options{RetryFailed: true}
	for _, host := range []string{"a", "b", "c"} {
		ran, err := every.Do(ctx, lk, "sweep", 12*time.Hour, options, func(ctx context.Context, l *redlock.Lease) error {
			if host == "a" {
				return errors.New("disk full")
			}
			return nil
		})
		fmt.Printf("%s ran: %t, error: %v\n", host, ran, err)
	}
	// Output:
	// a ran: true, error: disk full
	// b ran: true, error: <nil>
	// c ran: false, error: <nil>
}

// monthly is a Schedule that ticks at the start of each month in UTC.
type monthly struct{}

func (monthly) Next(t time.Time) time.Time {
	year, month, _ := t.UTC().Date()
	return time.Date(year, month+1, 1, 0, 0, 0, 0, time.UTC)
}

// Use a Schedule for periods that follow the calendar. Here monthly.Next returns the start of the next
// month. A schedule that robfig/cron has parsed works too.
func ExampleDoSchedule() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	for _, host := range []string{"a", "b"} {
		ran, err := every.DoSchedule(ctx, lk, "invoices", monthly{}, nil, func(ctx context.Context, l *redlock.Lease) error {
			fmt.Println("sending the invoices")
			return nil
		})
		fmt.Printf("%s ran: %t, error: %v\n", host, ran, err)
	}
	// Output:
	// sending the invoices
	// a ran: true, error: <nil>
	// b ran: false, error: <nil>
}
