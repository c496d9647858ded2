package backendtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/semaphore"
)

// These cases use the store through a Locker, as the request handlers of a service do.

// service is a Locker with a network and a log of its own.
type service struct {
	*redlock.Locker
	remote remote
	log    *testaid.Buffer
}

// startService returns a Locker that has already taken a lock. It sets o.Logger.
func (f *fixture) startService(o redlock.Options) service {
	f.Helper()
	f.need("Harness.Connect", f.harness.Connect != nil)
	log := &testaid.Buffer{}
	o.Logger = slog.New(slog.NewTextHandler(log, nil))
	b, network := f.harness.Connect(f.T, o)
	s := service{remote: f.adoptRemote(b, network), log: log}
	s.Locker = f.locker(b)
	if err := s.Do(f.Context(), f.name+"/first", nil, doNothing); err != nil {
		f.Fatalf("the first lock: %v", err)
	}
	return s
}

func doNothing(context.Context, *redlock.Lease) error { return nil }

// lockCall is one of the ways to take the lock name.
type lockCall func(ctx context.Context, lk *redlock.Locker, name string) error

var lockCalls = map[string]lockCall{
	"Do": func(ctx context.Context, lk *redlock.Locker, name string) error {
		return lk.Do(ctx, name, nil, doNothing)
	},
	"AcquireAll": func(ctx context.Context, lk *redlock.Locker, name string) error {
		_, err := lk.AcquireAll(ctx, []string{name + "/a", name + "/b"}, nil)
		return err
	},
	"semaphore": func(ctx context.Context, lk *redlock.Locker, name string) error {
		s, err := semaphore.New(lk, name, 2)
		if err == nil {
			_, err = s.Acquire(ctx, nil)
		}
		return err
	},
}

// deadlineSlack is how long after its deadline a call may return in a timed case. A call that waits
// for a silent store to undo its work is later by half a second or more.
const deadlineSlack = 400 * time.Millisecond

// onTime runs call with a deadline, and demands that it returns by then.
func (f *fixture) onTime(what string, timeout time.Duration, call func(context.Context) error) error {
	f.Helper()
	ctx, cancel := context.WithTimeout(f.Context(), timeout)
	defer cancel()
	began := time.Now()
	err := call(ctx)
	if took := time.Since(began); took > timeout+f.slack(deadlineSlack) {
		f.Errorf("%s with a deadline of %v took %v", what, timeout, took)
	}
	return err
}

// slowRelease makes the store stop answering as the work ends. A caller that got ErrNoQuorum would repeat the work.
func slowRelease(f *fixture) {
	var unconfirmed atomic.Bool
	s := f.startService(redlock.Options{Observer: func(e backend.Event) {
		if e.Kind == backend.EventReleased && errors.Is(e.Err, lockerr.ErrNoQuorum) {
			unconfirmed.Store(true)
		}
	}})
	err := s.Do(f.Context(), f.name, nil, func(context.Context, *redlock.Lease) error {
		s.remote.SetSilent(true)
		return nil
	})
	if err != nil {
		f.Errorf("Do returned %v although its function has succeeded", err)
	}
	if !unconfirmed.Load() {
		f.Error("the Observer was not told of the unconfirmed release")
	}
	f.eventually("the unconfirmed release is logged", func() bool { return strings.Contains(s.log.String(), "release") })
}

// deadlineOnSilentStore has a deadline pass during a first request, in the queue, with a part of a set
// acquired, and during a release.
func deadlineOnSilentStore(f *fixture) {
	const timeout = time.Second
	s, rival := f.startService(redlock.Options{}), f.client()
	r := f.try()
	r.Name = f.name + "/set/b"
	f.must(rival, r)
	held, err := s.Acquire(f.Context(), f.name+"/held", nil)
	if err != nil {
		f.Fatal(err)
	}

	var calls sync.WaitGroup
	waits := make(chan struct{})
	signal := sync.OnceFunc(func() { close(waits) })
	calls.Go(func() {
		defer signal()
		o := &redlock.AcquireOptions{OnWait: func(redlock.Wait) { signal() }}
		err := f.onTime("a waiting AcquireAll", timeout, func(ctx context.Context) error {
			_, err := s.AcquireAll(ctx, []string{f.name + "/set/a", r.Name}, o)
			return err
		})
		f.wantErr("a waiting AcquireAll", err, context.DeadlineExceeded)
	})
	<-waits
	s.remote.SetSilent(true)
	for what, call := range lockCalls {
		calls.Go(func() {
			err := f.onTime(what, timeout/5, func(ctx context.Context) error { return call(ctx, s.Locker, f.name+"/"+what) })
			f.wantErr(what, err, context.DeadlineExceeded)
		})
	}
	if err := f.onTime("Lease.Do", timeout/5, func(ctx context.Context) error { return held.Do(ctx, doNothing) }); err != nil {
		f.Errorf("Lease.Do returned %v although its function has succeeded", err)
	}
	calls.Wait()
}

// deadlineLeavesNothing has a grant arrive long after the caller has gone.
func deadlineLeavesNothing(f *fixture) {
	s, rival := f.startService(redlock.Options{}), f.client()
	s.remote.SetRoundTrip(200 * time.Millisecond)
	err := f.onTime("Do", 20*time.Millisecond, func(ctx context.Context) error {
		return s.Do(ctx, f.name, &redlock.AcquireOptions{TTL: f.lasting()}, doNothing)
	})
	f.wantErr("Do", err, context.DeadlineExceeded)
	if f.timed && errors.Is(err, lockerr.ErrNoQuorum) { // a stall looks like an outage
		f.Errorf("a deadline that is too short for a healthy store gave %v", err)
	}
	time.Sleep(time.Second) // so that the rival does not come before the request
	s.remote.SetRoundTrip(0)
	f.must(rival, f.request(f.lasting()))
}

// deadlineInOutage demands that a deadline does not hide an outage that the Locker knows of.
func deadlineInOutage(f *fixture) {
	s := f.startService(redlock.Options{})
	s.remote.setDown(true)
	try := func(call lockCall) error {
		ctx, cancel := context.WithTimeout(f.Context(), 200*time.Millisecond)
		defer cancel()
		return call(ctx, s.Locker, f.name)
	}
	f.eventually("a call with a deadline reports the outage", func() bool { return errors.Is(try(lockCalls["Do"]), lockerr.ErrNoQuorum) })
	for what, call := range lockCalls {
		err := try(call)
		f.wantErr(what, err, lockerr.ErrNoQuorum)
		f.wantErr(what, err, context.DeadlineExceeded)
	}
	f.eventually("the outage is logged, although no call waits for long", func() bool {
		_ = try(lockCalls["Do"])
		return s.log.String() != ""
	})
}

// overloadedLock demands what the Locker's overload rule needs of a store: a caller that runs out of time in
// the queue gets ErrHeld. The next callers must then join the queue one at a time, and all be served.
func overloadedLock(f *fixture) {
	s, rival := f.startService(redlock.Options{}), f.client()
	holder := f.must(rival, f.request(f.lasting()))
	var calls sync.WaitGroup
	call := func(timeout time.Duration, onWait func(redlock.Wait)) error {
		ctx, cancel := context.WithTimeout(f.Context(), timeout)
		defer cancel()
		return s.Do(ctx, f.name, &redlock.AcquireOptions{OnWait: onWait}, doNothing)
	}
	timeout := f.ifTimed(4*time.Second, 8*time.Second)
	for range 3 {
		calls.Go(func() {
			f.wantErr("a waiter that ran out of time", call(timeout, nil), lockerr.ErrHeld)
		})
	}
	calls.Wait()

	for i := range 3 {
		waits := make(chan struct{})
		signal := sync.OnceFunc(func() { close(waits) })
		calls.Go(func() {
			defer signal()
			if err := call(timeout*7/5, func(redlock.Wait) { signal() }); err != nil {
				f.Errorf("caller %d: %v", i, err)
			}
		})
		<-waits
	}
	f.eventually("at most one caller is in the queue", func() bool {
		status, err := rival.Inspect(f.Context(), f.name)
		return err == nil && status.Waiting <= 1
	})
	f.mustRelease(holder)
	calls.Wait()
}

// closeAfterSignal gives Close a context that has ended, as signal.NotifyContext does.
func closeAfterSignal(f *fixture) {
	const handlers = 20
	s, next := f.startService(redlock.Options{}), f.client()
	var started, returned sync.WaitGroup
	errs := make([]error, handlers)
	for i := range handlers {
		started.Add(1)
		returned.Go(func() {
			start := sync.OnceFunc(started.Done)
			defer start()
			errs[i] = s.Do(f.Context(), fmt.Sprint(f.name, "/cart/", i), nil, func(ctx context.Context, _ *redlock.Lease) error {
				start()
				<-ctx.Done()
				time.Sleep(5 * time.Millisecond)
				return nil
			})
		})
	}
	started.Wait()
	ended, cancel := context.WithCancel(f.Context())
	cancel()
	began := time.Now()
	err := s.Close(ended)
	took := time.Since(began)
	returned.Wait()
	if !f.timed && took >= time.Second {
		f.Skipf("Close took %v, so a busy machine may have used up its grace of a second", took)
	}
	f.wantErr("Close", err, nil)
	f.wantErr("Do", cmp.Or(errs...), nil)
	if left, err := next.List(f.Context(), f.name+"/cart/*"); err != nil || len(left) > 0 {
		f.Errorf("%d of %d locks remain after Close (%v)", len(left), handlers, err)
	}
}

// computedTTL uses a TTL that is not a whole number of milliseconds, as time.Until returns.
func computedTTL(f *fixture) {
	b := f.harness.Open(f.T)
	f.adopt(b)
	ttl := f.steady() + time.Second/3
	lk, err := hidden.NewLocker(b, &redlock.Options{TTL: ttl})
	if err != nil {
		f.Fatalf("New with a TTL of %v: %v", ttl, err)
	}
	for _, o := range []*redlock.AcquireOptions{nil, {TTL: ttl}} {
		if err := lk.Do(f.Context(), f.name, o, doNothing); err != nil {
			f.Errorf("Do with a TTL of %v: %v", ttl, err)
		}
	}
}

// oneOutageIsLoggedOnce has callers of many different locks meet the same outage.
func oneOutageIsLoggedOnce(f *fixture) {
	const callers, mostLines = 100, 10
	s := f.startService(redlock.Options{})
	s.remote.setDown(true)
	var waiting, returned sync.WaitGroup
	ctx, cancel := context.WithCancel(f.Context())
	defer cancel()
	for i := range callers {
		returned.Go(func() { _, _ = s.TryAcquire(ctx, fmt.Sprint(f.name, "/", i), nil) })
	}
	// Only a caller without OnWait is logged, so these show how far the others have got.
	for i := range callers {
		waiting.Add(1)
		done := sync.OnceFunc(waiting.Done)
		returned.Go(func() {
			defer done()
			_, _ = s.TryAcquire(ctx, fmt.Sprint(f.name, "/watched/", i), &redlock.AcquireOptions{OnWait: func(redlock.Wait) { done() }})
		})
	}
	waiting.Wait()
	f.eventually("the outage is logged", func() bool { return s.log.String() != "" })
	cancel()
	returned.Wait()
	if log := s.log.String(); strings.Count(log, "\n") > mostLines {
		f.Errorf("one outage has logged %d lines, beginning with:\n%.1000s", strings.Count(log, "\n"), log)
	}
}

// failFastAfterReset has the network reset the connections of an idle Locker once.
func failFastAfterReset(f *fixture) {
	s := f.startService(redlock.Options{FailFast: true})
	s.remote.setDown(true)
	s.remote.setDown(false)
	time.Sleep(f.ifTimed(1500*time.Millisecond, 5*time.Second)) // a store's client may have tried to reconnect while the network was down
	if _, err := s.TryAcquire(f.Context(), f.name, nil); err != nil {
		f.Errorf("TryAcquire with FailFast after one reset: %v", err)
	}
}
