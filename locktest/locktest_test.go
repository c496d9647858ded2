package locktest_test

import (
	"context"
	"testing"

	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

func TestNewLeaseIsUsable(t *testing.T) {
	onBothClocks(t, "same name twice", func(t *testing.T) {
		l, _ := locktest.NewLease(t, "job")
		lost, service := locktest.NewLease(t, "job")
		service.Lose(t, "job")
		wantErr(t, "the cause", context.Cause(lost.Context()), redlock.ErrLost)
		if l.Name() != "job" || l.Token() == 0 {
			t.Errorf("got the name %q and the token %v, want job and a token", l.Name(), l.Token())
		}
		wantErr(t, "Extend", l.Extend(t.Context()), nil)
		wantErr(t, "Release", l.Release(t.Context()), nil)
	})
}

// The package comment recommends this form.
func TestLeakCheckAsFirstCleanupPassesAfterContention(t *testing.T) {
	t.Cleanup(func() { goleak.VerifyNone(t) })
	lk, service := locktest.New(t, 3, nil)
	l := tryAcquire(t, lk, "job", nil)
	next := make(chan *redlock.Lease, 1)
	startWaiter(t, service.Open(t, nil), func(l *redlock.Lease) { next <- l })
	wantErr(t, "Release", l.Release(t.Context()), nil)
	wantErr(t, "the waiter's Release", (<-next).Release(t.Context()), nil)
}
