package locktest_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

// TestWorkStops is how a test of code that works under a lock may look: in a
// bubble of testing/synctest a lease of ten seconds ends at once.
func TestWorkStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		err := lk.Do(t.Context(), "invoice/42", nil, func(ctx context.Context, l *redlock.Lease) error {
			for _, node := range service.Nodes {
				node.Freeze() // cut off from its nodes
			}
			<-ctx.Done() // the work under test: it must notice
			return nil
		})
		if !errors.Is(err, redlock.ErrLost) {
			t.Errorf("the work went on without its lock: %v", err)
		}
	})
}

// An example gets no testing.T, so it cannot run its test itself.
func TestTheTestsOfTheExamplesPass(t *testing.T) {
	t.Run("loss in an outage", testLossInAnOutage)
	t.Run("restart", testRestart)
}

// The function stands for one of your tests.
func Example() {
	_ = func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		service.Nodes[0].Down(true) // one of three may be missing
		lease, err := lk.Acquire(t.Context(), "invoice/42", nil)
		if err != nil {
			t.Fatal(err)
		}
		defer lease.Release(t.Context())
	}
}

// The function stands for one of your tests.
func ExampleService_Lose() {
	_ = func(t *testing.T) {
		lk, service := locktest.New(t, 3, nil)
		working, result := make(chan struct{}), make(chan error, 1)
		go func() { // the code under test
			result <- lk.Do(t.Context(), "invoice/42", nil, func(ctx context.Context, _ *redlock.Lease) error {
				close(working)
				<-ctx.Done()
				return ctx.Err()
			})
		}()

		<-working // the lock must be held before it can be lost
		service.Lose(t, "invoice/42")
		if err := <-result; !errors.Is(err, redlock.ErrLost) {
			t.Errorf("got %v, want ErrLost", err)
		}
	}
}

// The function stands for one of your tests.
func ExampleNewLease() {
	_ = func(t *testing.T) {
		lease, service := locktest.NewLease(t, "invoice/42")
		// Let your mock return the lease, and start the code under test. Then, to test a loss:
		service.Lose(t, "invoice/42")
		if cause := context.Cause(lease.Context()); !errors.Is(cause, redlock.ErrLost) {
			t.Errorf("got %v, want ErrLost", cause)
		}
	}
}
