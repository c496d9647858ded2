package recovery_test

import (
	"context"
	"sync"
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
	release := r.occupy(r.lockers[0])
	pass(disturbanceLasts)
	release()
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
	r.occupy(lk)
	for range 3 {
		r.callers.Go(func() { _ = r.mix.classes[0].lock(r.ctx, lk, 0, context.Cause) })
	}
	pass(r.mix.kind.queuedAfter)
	link.cut.Store(true)
	pass(ttl)
	r.callers.Go(func() { _ = lk.Close(r.ctx) })
}

// The disturbances below are for play.

var undisturbed = warmUpFor(0)

func warmUpFor(d time.Duration) disturbance {
	return disturbance{"no disturbance", func(*run) { pass(d) }}
}

// slowHolderThen gives the callers d to recover from a slow holder.
func slowHolderThen(d time.Duration) disturbance {
	return disturbance{"a slow holder", func(r *run) {
		pass(time.Second)
		slowHolder(r)
		pass(d)
	}}
}

// slowHolders wait for their slots like any other caller.
func slowHolders(n int) disturbance {
	return disturbance{"slow holders", func(r *run) {
		pass(time.Second)
		var holders sync.WaitGroup
		for range n {
			holders.Go(func() { r.call(class{lock: r.mix.classes[0].lock, work: disturbanceLasts}, 0, new(tally)) })
		}
		holders.Wait()
		pass(recoveryTime)
	}}
}

// briefStall is long enough for requests to Redis to fail.
var briefStall = disturbance{"a brief stall", func(r *run) {
	pass(time.Second / 2)
	r.store.stall(400 * ms)
	pass(3 * time.Second)
}}
