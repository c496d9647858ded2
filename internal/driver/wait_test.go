package driver_test

import (
	"context"
	"testing"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// standingQueue is a store whose claims wait for ever at one position, and are never woken.
type standingQueue struct {
	driver.Store
	turn  driver.Turn
	tries *int
}

type standingClaim struct {
	driver.Claim
	queue standingQueue
}

func (q standingQueue) Claim(r contract.Request, wake func()) driver.Claim {
	return standingClaim{q.Store.Claim(r, wake), q}
}

func (c standingClaim) Try(context.Context) (driver.Turn, error) {
	*c.queue.tries++
	return c.queue.turn, nil
}

func TestOnlyAWatchedWaiterBehindOthersAsksEverySecond(t *testing.T) {
	const period = time.Minute
	for _, c := range []struct {
		watched  bool
		position int
		again    time.Duration
		every    time.Duration
	}{
		{watched: true, position: 1, every: time.Second},
		{watched: true, position: 0, every: ttl / 3},
		{watched: false, position: 1, every: ttl / 3},
		{watched: true, position: 100, again: 3 * time.Second, every: 3 * time.Second},
	} {
		run(t, func(f *fixture) {
			tries := 0
			f.b = driver.New(standingQueue{f.store, driver.Turn{Wait: backend.Wait{Position: c.position}, Again: c.again}, &tries}, f.config)
			f.request.Wait = period - time.Millisecond
			if c.watched {
				f.request.OnWait = func(backend.Wait) {}
			}
			f.refused(f.Context(), lockerr.ErrHeld)
			f.equal("tries", tries, int(period/c.every))
		})
	}
}
