package locktest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
)

// An hourly job loses its lease in an outage. Its minimum hold survives, so no other host repeats the
// job in that hour. After Service.Lose, another host would.
func Example_lossInAnOutage() {
	_ = testLossInAnOutage // stands for one of your tests
}

func testLossInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 1, nil)
		_, err := every.Do(t.Context(), lk, "report", time.Hour, nil, func(ctx context.Context, _ *redlock.Lease) error {
			service.Nodes[0].Down(true)
			defer service.Nodes[0].Down(false)
			<-ctx.Done() // the lease expires, which takes no real time in a bubble
			return ctx.Err()
		})
		if !errors.Is(err, redlock.ErrLost) {
			t.Fatalf("got %v, want ErrLost", err)
		}

		time.Sleep(time.Minute)
		otherHost := service.Open(t, nil)
		ran, err := every.Do(t.Context(), otherHost, "report", time.Hour, nil, func(context.Context, *redlock.Lease) error {
			return nil
		})
		if ran || !errors.Is(err, every.ErrUnfinished) {
			t.Errorf("another host: ran = %v, err = %v; want ErrUnfinished", ran, err)
		}
	})
}
