package main

import (
	"context"
	"errors"
	"time"

	"github.com/robfig/cron/v3"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/every"
	"example.com/redlock/once"
	"example.com/redlock/semaphore"
)

var errWork = errors.New("the work has failed")

func nothing(context.Context, *redlock.Lease) error { return nil }

func never(context.Context, *redlock.Lease) error { panic("the work has run") }

func wantHeld(ctx context.Context, lk *redlock.Locker, name string) {
	_, err := lk.TryAcquire(ctx, name, nil)
	want(err, redlock.ErrHeld)
}

// meetPause finds locks paused in a new namespace, and asks Init not to wait for that.
func (s store) meetPause(ctx context.Context) {
	s.options.FailFast = true
	lk := s.open(ctx, s.options)
	_, err := lk.Init(ctx, nil)
	want(err, redlock.ErrQuarantined)
	must(lk.Close(ctx))
}

func excludeAndSkip(ctx context.Context, lk, other *redlock.Locker) {
	var first *redlock.Lease
	want(lk.Do(ctx, "invoice/42", &redlock.AcquireOptions{Owner: "ann"}, func(working context.Context, l *redlock.Lease) error {
		first = l
		check(l.Name() == "invoice/42" && l.Deadline().After(time.Now()), "the lease is %q until %v", l.Name(), l.Deadline())
		must(l.Extend(working))
		status := get(other.Inspect(ctx, "invoice/42"))
		check(status.Held && status.Owner == "ann", "Inspect reports %+v", status)
		check(!get(other.TryDo(ctx, "invoice/42", nil, never)), "TryDo says that it ran")
		want(other.Do(ctx, "invoice/42", &redlock.AcquireOptions{Wait: time.Second}, never), redlock.ErrHeld)
		want(lk.Do(working, "invoice/42", nil, never), redlock.ErrNested)
		return errWork
	}), errWork)

	next := get(other.Acquire(ctx, "invoice/42", &redlock.AcquireOptions{TTL: 20 * time.Second, MaxHold: time.Hour}))
	check(next.Token() > first.Token(), "token %d follows %d", next.Token(), first.Token())
	must(next.Release(ctx))
	check(get(lk.TryDo(ctx, "invoice/42", nil, nothing)), "TryDo has skipped a free lock")
	want(lk.Do(ctx, string(make([]byte, 513)), nil, never), redlock.ErrBadOption)
}

func readAndWrite(ctx context.Context, lk, other *redlock.Locker) {
	shared := &redlock.AcquireOptions{Mode: redlock.Shared}
	must(lk.Do(ctx, "index", shared, func(context.Context, *redlock.Lease) error {
		wantHeld(ctx, other, "index")
		return other.Do(ctx, "index", shared, nothing)
	}))
}

func transfer(ctx context.Context, lk, other *redlock.Locker) {
	accounts := []string{"account/9", "account/7"}
	must(lk.DoAll(ctx, accounts, nil, func(_ context.Context, set *redlock.Leases) error {
		for _, name := range accounts {
			check(set.Token(name) > 0, "%s has no token", name)
			wantHeld(ctx, other, name)
		}
		return nil
	}))
	must(get(other.AcquireAll(ctx, accounts, nil)).Release(ctx))
}

func fillCache(ctx context.Context, lockers ...*redlock.Locker) {
	cached, loads := "", 0
	look := func(context.Context) (string, bool, error) { return cached, cached != "", nil }
	load := func(context.Context, *redlock.Lease) (string, error) {
		cached, loads = "<html>", loads+1
		return cached, nil
	}
	for _, lk := range lockers {
		page := get(once.Get(ctx, lk, "page/", &once.Options{Timeout: time.Minute}, look, load))
		check(page == "<html>" && loads == 1, "got %q after %d loads", page, loads)
	}
}

func migrate(ctx context.Context, lk, other *redlock.Locker) {
	migrated := false
	upToDate := func(context.Context) (bool, error) { return migrated, nil }
	ran := get(once.Do(ctx, lk, "migrate", nil, upToDate, func(context.Context, *redlock.Lease) error {
		migrated = true
		return nil
	}))
	check(ran && !get(once.Do(ctx, other, "migrate", nil, upToDate, never)), "the migration has not run exactly once")
}

func limitImports(ctx context.Context, lk, other *redlock.Locker) {
	ours, theirs := get(semaphore.New(lk, "import", 2)), get(semaphore.New(other, "import", 2))
	must(ours.Do(ctx, nil, func(_ context.Context, first *semaphore.Slot) error {
		second := get(theirs.TryAcquire(ctx, nil))
		check(first.Index+second.Index == 1, "the slots are %d and %d", first.Index, second.Index)
		_, err := theirs.TryAcquire(ctx, nil)
		want(err, redlock.ErrHeld)
		return second.Release(ctx)
	}))
}

func lead(ctx context.Context, lk, other *redlock.Locker) {
	candidate := elect.New(lk, "scheduler", &elect.Options{Owner: "web1:8080"})
	want(candidate.Run(ctx, func(context.Context, *redlock.Lease) error {
		leader := get(other.Inspect(ctx, "scheduler")).Owner
		check(leader == "web1:8080", "the leader is %q", leader)
		return errWork
	}), errWork)
}

// loseLock breaks a lock while its holder works.
func (s store) loseLock(ctx context.Context, operator *redlock.Locker) {
	lk := s.open(ctx, s.options)
	want(lk.Do(ctx, "stuck", &redlock.AcquireOptions{TTL: 5 * time.Second}, func(working context.Context, _ *redlock.Lease) error {
		must(operator.Break(ctx, "stuck", nil))
		<-working.Done()
		return working.Err()
	}), redlock.ErrLost)
	must(lk.Close(ctx))
}

func queueJob(ctx context.Context, producer, worker *redlock.Locker) {
	queue := func() string {
		lease := get(producer.TryAcquire(ctx, "job", nil))
		defer lease.Release(ctx)
		return get(lease.Handle())
	}
	handle := queue()
	wantHeld(ctx, producer, "job")
	must(get(worker.Resume(ctx, handle, nil)).Do(ctx, nothing))
	_, err := worker.Resume(ctx, handle, nil)
	want(err, redlock.ErrLost)
	must(producer.ReleaseHandle(ctx, queue()))
}

// farTick is a schedule whose ticks are months away, so that no period ends while the program runs.
func farTick() string {
	return "CRON_TZ=UTC 0 3 1 " + time.Now().AddDate(0, 6, 0).Format("1") + " *"
}

func runNightly(ctx context.Context, lk, other *redlock.Locker) {
	schedule := get(cron.ParseStandard(farTick()))
	_, err := every.DoSchedule(ctx, lk, "nightly", schedule, &every.Options{RetryFailed: true}, func(context.Context, *redlock.Lease) error {
		return errWork
	})
	want(err, errWork)
	check(get(every.DoSchedule(ctx, other, "nightly", schedule, nil, nothing)), "the failed job was not repeated")
	check(!get(every.DoSchedule(ctx, lk, "nightly", schedule, nil, never)), "DoSchedule says that it ran twice in a period")
}

// reportFailedRun starts a job again after a failure, after an operator's break, and after a success.
func reportFailedRun(ctx context.Context, lk, other *redlock.Locker) {
	schedule := get(cron.ParseStandard(farTick()))
	must(every.Check(lk, "billing", schedule, nil))
	_, err := every.DoSchedule(ctx, lk, "billing", schedule, nil, func(context.Context, *redlock.Lease) error { return errWork })
	want(err, errWork)
	_, err = every.DoSchedule(ctx, other, "billing", schedule, nil, never)
	want(err, every.ErrUnfinished)

	must(other.Break(ctx, "billing", nil))
	run := get(every.StartSchedule(ctx, other, "billing", schedule, nil))
	must(run.Succeeded(ctx))
	must(run.Lease.Release(ctx))
	_, err = every.StartSchedule(ctx, lk, "billing", schedule, nil)
	_, skipped := errors.AsType[*every.SkipError](err)
	check(skipped, "a start after a success returned %v", err)
}
