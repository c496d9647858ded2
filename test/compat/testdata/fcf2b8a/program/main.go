// Command program is what a user of fcf2b8a wrote with the API that is new since e1fbaa2. Later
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
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/driver"
	"example.com/redlock/etcd"
	"example.com/redlock/every"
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
	lk := get(open(ctx, scheme, urls, o))
	get(lk.Init(ctx, nil))

	leases(ctx, lk)
	composed(ctx, lk)
	slots(ctx, lk)
	if scheme == "zk" {
		lease := get(lk.Acquire(ctx, "kept", nil))
		want(lease.KeepUntil(ctx, time.Now().Add(time.Hour)), redlock.ErrUnsupported)
		must(lease.Release(ctx))
	} else {
		keptUntil(ctx, lk)
		schedules(ctx, lk)
		runs(ctx, lk)
		overdue(ctx, lk)
	}
	must(lk.Close(ctx))

	failFast(ctx, scheme, urls, o)
	storeHelpers(ctx)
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

func leases(ctx context.Context, lk *redlock.Locker) {
	check(lk.TTL() == 30*time.Second, "the default TTL is %v", lk.TTL())
	lease := get(lk.Acquire(ctx, "job", nil))
	check(lk.Holds(lease.Context(), "job") && !lk.Holds(ctx, "job"), "Holds does not follow the context")
	calls := 0
	lease.BeforeRelease(func() {
		calls++
		want(failure(lk.TryAcquire(ctx, "job", nil)), redlock.ErrHeld)
	})
	must(lease.Release(ctx))
	check(calls == 1 && !lk.Holds(lease.Context(), "job"), "%d calls before the release", calls)
}

// composed builds a lock that is either of two others.
func composed(ctx context.Context, lk *redlock.Locker) {
	either := func(acquire redlock.AcquireFunc) (*redlock.Lease, error) {
		try := &redlock.AcquireOptions{Wait: redlock.NoWait}
		if lease, err := acquire(ctx, "printer/a", try); !errors.Is(err, redlock.ErrHeld) {
			return lease, err
		}
		return acquire(ctx, "printer/b", try)
	}
	a, b := get(lk.Compose("printer", nil, either)), get(lk.Compose("printer", nil, either))
	check(a.Name() == "printer/a" && b.Name() == "printer/b", "got %s and %s", a.Name(), b.Name())
	want(failure(lk.Compose("printer", nil, either)), redlock.ErrHeld)
	must(errors.Join(a.Release(ctx), b.Release(ctx)))
}

// slots has a caller wait for the only slot, which is held on its behalf.
func slots(ctx context.Context, lk *redlock.Locker) {
	sem := get(semaphore.New(lk, "import", 1))
	slot := get(sem.Acquire(ctx, nil))
	inherited := func(_ context.Context, name string) bool { return name == slot.Name() }
	unbounded, cancel := context.WithCancel(context.Background()) // only a wait without a deadline looks for a deadlock
	defer context.AfterFunc(ctx, cancel)()
	want(failure(sem.Acquire(unbounded, &semaphore.Options{Inherited: inherited})), redlock.ErrNested)
	called := false
	slot.BeforeRelease(func() { called = true })
	must(slot.Release(ctx))
	check(called, "nothing was called before the release")
}

func keptUntil(ctx context.Context, lk *redlock.Locker) {
	end := time.Now().Add(100 * 24 * time.Hour)
	lease := get(lk.Acquire(ctx, "kept", nil))
	want(lease.KeepUntil(ctx, time.Now().Add(2*backend.MaxKeepUntil)), redlock.ErrBadOption)
	must(lease.KeepUntil(ctx, end))
	want(lease.KeepUntil(ctx, end), redlock.ErrBadOption)
	must(lease.Release(ctx))
	want(failure(lk.TryAcquire(ctx, "kept", nil)), redlock.ErrHeld)
	st := get(lk.Inspect(ctx, "kept"))
	check(st.Kept && st.Remaining > 99*24*time.Hour && st.Remaining < 101*24*time.Hour, "the kept lock: %+v", st)
}

// ticks is a schedule with a fixed distance between its ticks.
type ticks struct {
	one  time.Time
	step time.Duration
}

func (s ticks) Next(t time.Time) time.Time {
	next := s.one.Add(t.Sub(s.one).Truncate(s.step))
	if next.After(t) {
		return next
	}
	return next.Add(s.step)
}

// daily had a tick an hour before the program started.
var daily every.Schedule = ticks{time.Now().Add(-time.Hour).Truncate(time.Second), 24 * time.Hour}

func schedules(ctx context.Context, lk *redlock.Locker) {
	now := time.Now()
	p := get(every.PeriodAt(daily, now))
	check(p.Next.Equal(daily.Next(now)) && p.Next.Sub(p.Tick) == 24*time.Hour &&
		p.Tick.Sub(p.Begin) == time.Minute && p.Next.Sub(p.End) == time.Minute, "the period: %+v", p)
	check(every.TTLLimit(time.Minute, 0) == 30*time.Second, "the TTL's limit is %v", every.TTLLimit(time.Minute, 0))

	failed := errors.New("the job has failed")
	ran, err := every.DoSchedule(ctx, lk, "nightly", daily, &every.Options{RetryFailed: true},
		func(context.Context, *redlock.Lease) error { return failed })
	check(ran && errors.Is(err, failed), "a failing job: %v, %v", ran, err)
	check(get(every.DoSchedule(ctx, lk, "nightly", daily, nil, nothing)), "the failed period is not free")
	check(!get(every.DoSchedule(ctx, lk, "nightly", daily, nil, nothing)), "the job has run twice")
	_, err = every.StartSchedule(ctx, lk, "nightly", daily, nil)
	check(errors.Is(err, redlock.ErrHeld) && every.IsSkip(err), "a period that is used up: %v", err)
}

// runs has a second caller wait for the outcome of a run, first too briefly and then until it has succeeded.
func runs(ctx context.Context, lk *redlock.Locker) {
	var waits atomic.Bool
	onWait := func(redlock.Wait) { waits.Store(true) }
	start := func(wait time.Duration) (*every.Run, error) {
		return every.Start(ctx, lk, "backup", 24*time.Hour, &every.Options{RetryFailed: true, Wait: wait, OnWait: onWait})
	}
	run := get(start(0))
	_, err := start(200 * time.Millisecond)
	check(errors.Is(err, every.ErrStillRunning) && !every.IsSkip(err), "a wait that is too short: %v", err)
	waits.Store(false)
	var waiter sync.WaitGroup
	waiter.Go(func() {
		_, err := start(time.Minute)
		check(every.IsSkip(err), "a wait for a run that succeeds: %v", err)
	})
	await(ctx, "the second caller waits", waits.Load)
	must(run.Succeeded(ctx))
	must(run.Lease.Release(ctx))
	waiter.Wait()
}

func overdue(ctx context.Context, lk *redlock.Locker) {
	lease := get(lk.Acquire(ctx, "slow", &redlock.AcquireOptions{Owner: "bob"}))
	var late *every.OverdueError
	o := &every.Options{TTL: 20 * time.Second, OnOverdue: func(e *every.OverdueError) { late = e }}
	await(ctx, "Do reports the run as overdue", func() bool {
		ran, err := every.Do(ctx, lk, "slow", time.Second, o, nothing)
		check(!ran, "two runs overlap")
		return err == nil && late != nil // a busy machine may not answer within so short a period
	})
	check(late.Name == "slow" && late.Owner == "bob" && !late.Since.IsZero() && late.Age > 0 && late.KeptUntil.IsZero(), "overdue: %+v", *late)
	await(ctx, "DoSchedule returns that as an error", func() bool {
		_, err := every.DoSchedule(ctx, lk, "slow", ticks{time.Unix(1e9, 0), time.Second}, o, nothing)
		return errors.As(err, &late) && errors.Is(err, redlock.ErrHeld) && !every.IsSkip(err)
	})
	must(lease.Release(ctx))
}

// failFast works on a healthy store, and does not wait for the quarantine of nodes that were never initialised.
func failFast(ctx context.Context, scheme string, urls []string, o redlock.Options) {
	o.FailFast = true
	lk := get(open(ctx, scheme, urls, o))
	must(lk.Do(ctx, "job", nil, nothing))
	must(lk.Close(ctx))
	if !strings.HasPrefix(scheme, "redis") || o.BestEffort {
		return
	}
	o.Namespace += "-new"
	lk = get(open(ctx, scheme, urls, o))
	want(lk.Do(ctx, "job", nil, nothing), redlock.ErrQuarantined)
	must(lk.Close(ctx))
}

// storeHelpers uses what package driver offers to the author of a store.
func storeHelpers(ctx context.Context) {
	reader := driver.NewQueueReader(func(_ context.Context, key string) ([]string, error) { return []string{key}, nil })
	check(get(reader.Read(ctx, "job"))[0] == "job" && reader.Again(time.Second) <= time.Second, "the reader of queues")
	driver.Queued(ctx)()

	server := get(net.Listen("tcp", "127.0.0.1:0"))
	defer server.Close()
	var dialer driver.Dialer
	check(len(get(dialer.Lookup(ctx, "127.0.0.1"))) == 1, "an address is not its own")
	must(get(dialer.DialContext(ctx, "tcp", server.Addr().String())).Close())

	var watchdog driver.Watchdog
	conn := make(silent, 1)
	stop := watchdog.Watch(ctx, conn)
	await(ctx, "the watchdog checks a silent connection", func() bool { return len(conn) == 1 })
	stop()
}

// silent is a connection that receives nothing, and notes that it was checked.
type silent chan struct{}

func (silent) Received() uint64 { return 0 }

func (s silent) Check(context.Context, func() bool) {
	select {
	case s <- struct{}{}:
	default:
	}
}
