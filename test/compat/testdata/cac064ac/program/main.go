// Command program is what a user of cac064ac wrote with the API that is new since fcf2b8a. Later
// versions have to build it and run it, so nothing here is changed to suit them.
//
//	program NAMESPACE URL
//
// URL is that of a store, or those of Redis nodes with commas between them. REDLOCK_BEST_EFFORT=true
// selects best effort. The program prints "ok" and exits with 0, or panics with what went wrong.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"example.com/redlock"
	redlockprom "example.com/redlock/contrib/prometheus"
	"example.com/redlock/etcd"
	"example.com/redlock/every"
	"example.com/redlock/memnode"
	"example.com/redlock/postgres"
	"example.com/redlock/quorum"
	"example.com/redlock/zookeeper"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	o := redlock.Options{
		Namespace: os.Args[1], TTL: 30 * time.Second, NodeTimeout: 5 * time.Second,
		Owner: "ann", BestEffort: os.Getenv("REDLOCK_BEST_EFFORT") == "true", Logger: slog.New(slog.DiscardHandler),
	}
	scheme, _, _ := strings.Cut(os.Args[2], "://")
	urls := []string{os.Args[2]}
	if scheme == "redis" {
		urls = strings.Split(os.Args[2], ",")
	}
	lk := get(open(ctx, scheme, urls, o))
	get(lk.Init(ctx, nil))

	must(lk.Do(ctx, "fraction", &redlock.AcquireOptions{TTL: time.Minute / 7}, nothing))
	if scheme != "zk" {
		skips(ctx, lk)
		endMinHold(ctx, lk)
	}
	closing(ctx, lk, get(open(ctx, scheme, urls, o)))
	must(lk.Close(ctx))

	if len(urls) > 1 { // these do not depend on the store
		overload(ctx)
		outage(ctx)
	}
	fmt.Println("ok")
}

func open(ctx context.Context, scheme string, urls []string, o redlock.Options) (*redlock.Locker, error) {
	switch scheme {
	case "postgres":
		return postgres.Open(ctx, urls[0], &o)
	case "etcd":
		return etcd.Open(ctx, urls[0], &o)
	case "zk":
		return zookeeper.Open(ctx, urls[0], &o)
	}
	return redlock.Open(ctx, urls, &o)
}

func must(err error) { want(err, nil) }

func get[T any](v T, err error) T {
	must(err)
	return v
}

func failure[T any](_ T, err error) error { return err }

func want(err, target error) {
	check(errors.Is(err, target), "got error %v, want %v", err, target)
}

func check(ok bool, what string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(what, args...))
	}
}

func await(ctx context.Context, what string, done func() bool) {
	for !done() {
		check(ctx.Err() == nil, "waited in vain until %s", what)
		time.Sleep(20 * time.Millisecond)
	}
}

func nothing(context.Context, *redlock.Lease) error { return nil }

func cancelled() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// skips finds out who has used a period, during that run and after it.
func skips(ctx context.Context, lk *redlock.Locker) {
	skipped := func() *every.SkipError {
		_, err := every.Start(ctx, lk, "nightly", 24*time.Hour, nil)
		skip, ok := errors.AsType[*every.SkipError](err)
		check(ok && every.IsSkip(err), "not a skip: %v", err)
		want(skip.Unwrap(), redlock.ErrHeld)
		check(skip.Name == "nightly" && skip.Owner == "bob", "the skip: %+v", *skip)
		return skip
	}
	run := get(every.Start(ctx, lk, "nightly", 24*time.Hour, &every.Options{Owner: "bob"}))
	during := skipped()
	check(during.KeptUntil.IsZero() && !during.Since.IsZero(), "during the run: %+v", *during)
	must(run.Lease.Release(ctx))
	await(ctx, "a skip shows the minimum hold", func() bool { return time.Until(skipped().KeptUntil) > time.Hour })
}

// endMinHold frees a lock with a context that has ended.
func endMinHold(ctx context.Context, lk *redlock.Locker) {
	lease := get(lk.Acquire(ctx, "kept", &redlock.AcquireOptions{MinHold: time.Hour}))
	must(lease.EndMinHold(cancelled()))
	must(lease.Release(ctx))
	wantFree(ctx, lk, "kept")
}

// closing has Close release a lock with a context that has ended.
func closing(ctx context.Context, lk, other *redlock.Locker) {
	get(other.Acquire(ctx, "closed", nil))
	_ = other.Close(cancelled())
	wantFree(ctx, lk, "closed")
}

// wantFree allows for a release that is still on its way, but does not wait until a lease would expire.
func wantFree(ctx context.Context, lk *redlock.Locker, name string) {
	must(lk.Do(ctx, name, &redlock.AcquireOptions{Wait: lk.TTL() / 2}, nothing))
}

// inMemory returns a Locker on a node inside this process.
func inMemory(ctx context.Context, observer redlock.Observer) (*redlock.Locker, *quorum.Backend, *memnode.Node) {
	node := memnode.New("a")
	b := get(quorum.New([]quorum.Node{node}, &quorum.Config{NodeTimeout: time.Second, Observer: observer, Logger: slog.New(slog.DiscardHandler)}))
	lk := get(redlock.New(b, nil))
	get(lk.Init(ctx, nil))
	return lk, b, node
}

// overload has three callers in a row run out of time behind a holder. It relies neither on the order in
// which an overloaded lock serves its callers, nor on how long the overload lasts.
func overload(ctx context.Context) {
	collector := redlockprom.New()
	registry := prometheus.NewRegistry()
	must(registry.Register(collector))
	metrics := func() (overloaded, total float64) {
		overloaded, total = -1, -1
		for _, family := range get(registry.Gather()) {
			switch m := family.GetMetric()[0]; family.GetName() {
			case "redlock_locks_overloaded":
				overloaded = m.GetGauge().GetValue()
			case "redlock_overloads_total":
				total = m.GetCounter().GetValue()
			}
		}
		return overloaded, total
	}
	var began, ended atomic.Int64
	lk, _, _ := inMemory(ctx, func(e redlock.Event) {
		collector.Observe(e)
		switch e.Kind {
		case redlock.EventOverloadBegan:
			overloaded, total := metrics()
			check(e.Name == "busy" && overloaded == 1 && total == float64(began.Load()+1), "%+v: %v overloaded, %v in total", e, overloaded, total)
			began.Add(1)
		case redlock.EventOverloadEnded:
			overloaded, _ := metrics()
			check(e.Name == "busy" && e.Took > 0 && overloaded == 0, "%+v: %v overloaded", e, overloaded)
			ended.Add(1)
		}
	})
	runOutOfTime := func() {
		brief, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		defer cancel()
		err := lk.Do(brief, "busy", nil, nothing)
		want(err, redlock.ErrHeld)
		want(err, context.DeadlineExceeded)
	}

	get(lk.Acquire(context.Background(), "busy", nil))
	for range 3 {
		runOutOfTime()
	}
	await(ctx, "the overload begins", func() bool { return began.Load() > 0 })
	runOutOfTime()
	must(lk.Close(ctx))
	await(ctx, "the overload ends", func() bool { return ended.Load() == began.Load() })
}

// outage loses the store while a function runs. Do succeeds, and the Observer gets the release's error.
func outage(ctx context.Context) {
	var unconfirmed atomic.Bool
	lk, b, node := inMemory(ctx, func(e redlock.Event) {
		if e.Kind == redlock.EventReleased && errors.Is(e.Err, redlock.ErrNoQuorum) {
			unconfirmed.Store(true)
		}
	})
	must(lk.Do(ctx, "job", nil, func(context.Context, *redlock.Lease) error {
		check(!b.InOutage(), "a working store is in an outage")
		node.Down(true)
		return nil
	}))
	await(ctx, "the release is reported as unconfirmed", unconfirmed.Load)
	await(ctx, "a call that runs out of time reports the outage", func() bool {
		brief, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		defer cancel()
		return errors.Is(failure(lk.Acquire(brief, "other", nil)), redlock.ErrNoQuorum) && b.InOutage()
	})
	node.Down(false)
	must(lk.Close(ctx))
}
