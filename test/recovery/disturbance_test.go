package recovery_test

import (
	"context"
	"time"

	"example.com/redlock"
)

// disturbance is something that goes wrong once. inject returns when it is over.
type disturbance struct {
	name   string
	inject func(*run)
}

var disturbances = []disturbance{
	{"a slow holder", slowHolder},
	{"a spike", spike},
	{"a stall", func(r *run) { r.store.stall(disturbanceLasts) }},
	{"a restart", restart},
	{"a Locker that dies", deadLocker},
}

const disturbanceLasts = 2 * time.Second

func slowHolder(r *run) {
	must(r.t, r.lockers[0].Do(r.ctx, hot, nil, func(context.Context, *redlock.Lease) error {
		pass(disturbanceLasts)
		return nil
	}))
}

func spike(r *run) {
	c := r.mix.classes[0]
	c.load = 4
	ctx, stop := context.WithTimeout(r.ctx, disturbanceLasts)
	defer stop()
	r.arrive(ctx, c, r.random(len(r.mix.classes)), new(tally))
}

// restart is over when the store grants locks again, and the leases whose releases were lost have expired.
func restart(r *run) {
	expired := time.After(restartLasts + ttl)
	r.store.restart()
	must(r.t, r.lockers[0].Do(r.ctx, "other", nil, func(context.Context, *redlock.Lease) error { return nil }))
	<-expired
}

// deadLocker leaves a lease and some waiters behind, and is over when they have expired.
func deadLocker(r *run) {
	var link link
	lk := r.open(&link)
	_, err := lk.Acquire(r.ctx, hot, nil)
	must(r.t, err)
	for range 3 {
		r.callers.Go(func() { _, _ = lk.Acquire(r.ctx, hot, nil) })
	}
	pass(10 * roundTrip)
	link.cut.Store(true)
	pass(ttl)
	r.callers.Go(func() { _ = lk.Close(r.ctx) })
}
