package memstore_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	m.Run()
}

func TestRoundTripEndsWithItsContext(t *testing.T) {
	const roundTrip = 4 * time.Second
	errReply := errors.New("the reply")
	for _, c := range []struct {
		name    string
		timeout time.Duration
		arrives bool
		want    error
	}{
		{"on the way there", time.Second, false, context.DeadlineExceeded},
		{"on the way back", 3 * time.Second, true, context.DeadlineExceeded},
		{"after the reply", 5 * time.Second, true, errReply},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
				defer cancel()
				began, arrived := time.Now(), false
				err := memstore.RoundTrip(ctx, roundTrip, func() error {
					arrived = true
					return errReply
				})
				if !errors.Is(err, c.want) || arrived != c.arrives {
					t.Errorf("got %v and arrived = %t, want %v and %t", err, arrived, c.want, c.arrives)
				}
				if took, want := time.Since(began), min(c.timeout, roundTrip); took != want {
					t.Errorf("it took %v, want %v", took, want)
				}
			})
		})
	}
}
