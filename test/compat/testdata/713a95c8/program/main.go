// Command program is what a user of 713a95c8 wrote with the API that is new since cac064ac. Later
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
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/locktest"
	"example.com/redlock/postgres"
	"example.com/redlock/semaphore"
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
	checkedRedis := strings.HasPrefix(scheme, "redis") && !o.BestEffort
	if checkedRedis {
		pingRefused(ctx, get(open(ctx, scheme, urls, o)), redlock.ErrQuarantined)
	}
	lk := get(open(ctx, scheme, urls, o))
	get(lk.Init(ctx, nil))
	ping(ctx, lk)
	if checkedRedis {
		o.MaxTTL = time.Hour
		pingRefused(ctx, get(open(ctx, scheme, urls, o)), redlock.ErrMismatch)
	}

	if len(urls) > 1 { // these do not depend on the store
		inTest(ctx, lose)
		inTest(ctx, loseSlots)
		inTest(ctx, mockLease)
		inTest(ctx, pingOutage)
		inTest(ctx, largeSet)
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

func want(err, target error) {
	check(errors.Is(err, target), "got error %v, want %v", err, target)
}

func check(ok bool, what string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(what, args...))
	}
}

// ping checks a working store, and closes the Locker.
func ping(ctx context.Context, lk *redlock.Locker) {
	must(lk.Ping(ctx))
	ended, cancel := context.WithCancel(ctx)
	cancel()
	want(lk.Ping(ended), context.Canceled)
	must(lk.Close(ctx))
	want(lk.Ping(ctx), redlock.ErrClosed)
}

// pingRefused checks why the store would grant no lock, and closes the Locker.
func pingRefused(ctx context.Context, lk *redlock.Locker, reason error) {
	want(lk.Ping(ctx), reason)
	must(lk.Close(ctx))
}

// inTest runs f once with a testing.TB, which only a benchmark can provide outside go test.
func inTest(ctx context.Context, f func(context.Context, testing.TB)) {
	var passed bool
	testing.Benchmark(func(b *testing.B) {
		f(ctx, b)
		passed = !b.Failed()
		b.SkipNow() // or the benchmark would be repeated
	})
	check(passed, "locktest has reported a failure")
}

// lose takes a lock from a running function.
func lose(ctx context.Context, t testing.TB) {
	lk, service := locktest.New(t, 3, nil)
	err := lk.Do(ctx, "job", nil, func(ctx context.Context, _ *redlock.Lease) error {
		service.Lose(t, "job")
		want(context.Cause(ctx), redlock.ErrLost)
		return nil
	})
	want(err, redlock.ErrLost)
	must(get(service.Open(t, nil).TryAcquire(ctx, "job", nil)).Release(ctx))
}

// loseSlots takes all slots of a semaphore by its name.
func loseSlots(ctx context.Context, t testing.TB) {
	lk, service := locktest.New(t, 3, nil)
	s := get(semaphore.New(lk, "import", 2))
	slots := []*semaphore.Slot{get(s.Acquire(ctx, nil)), get(s.Acquire(ctx, nil))}
	service.Lose(t, "import")
	for _, slot := range slots {
		want(context.Cause(slot.Context()), redlock.ErrLost)
	}
}

func mockLease(ctx context.Context, t testing.TB) {
	lease, service := locktest.NewLease(t, "invoice/42")
	check(lease.Name() == "invoice/42" && lease.Token() > 0, "the lease is %s with token %v", lease.Name(), lease.Token())
	must(lease.Extend(ctx))
	service.Lose(t, lease.Name())
	want(lease.Release(ctx), redlock.ErrLost)
}

func pingOutage(ctx context.Context, t testing.TB) {
	lk, service := locktest.New(t, 1, nil)
	must(lk.Ping(ctx))
	service.Nodes[0].Down(true)
	want(lk.Ping(ctx), redlock.ErrNoQuorum)
}

// largeSet acquires the largest set of locks.
func largeSet(ctx context.Context, t testing.TB) {
	lk, _ := locktest.New(t, 1, &redlock.Options{TTL: 30 * time.Second, NodeTimeout: 5 * time.Second})
	names := make([]string, 10_000)
	for i := range names {
		names[i] = fmt.Sprint("account/", i)
	}
	set := get(lk.AcquireAll(ctx, names, nil))
	check(len(set.Names()) == len(names), "the set has %d names", len(set.Names()))
	must(set.Release(ctx))
}
