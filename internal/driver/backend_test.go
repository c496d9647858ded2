package driver_test

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/memstore"
)

func TestOperatorsGetAnErrorFromAHangingStore(t *testing.T) {
	run(t, func(f *fixture) {
		f.next(always, "Inspect", hangs)
		f.next(always, "Nodes", hangs)
		f.next(1, "Break", hangs)
		f.operatorsGet(lockerr.ErrNoQuorum)
		f.equal("standing", f.b.Nodes(f.Context())[0].Standing, "unreachable")
		f.took(0, (3*7+3*5)*time.Second) // three calls about locks, and three about servers
	})
}

func TestAClosedStoreIsNotAsked(t *testing.T) {
	run(t, func(f *fixture) {
		l := f.acquire()
		f.is(f.b.Close(f.Context()), nil)
		f.operatorsGet(lockerr.ErrClosed)
		f.is(l.Extend(f.Context()), lockerr.ErrClosed)
		f.is(l.Release(f.Context()), lockerr.ErrClosed)
		f.entries(1)
	})
}

// endWaitsDuringTry has EndWaits called while the next Try is in flight.
func (f *fixture) endWaitsDuringTry() {
	f.next(1, "Try", func(_ context.Context, arrive func() error) error {
		defer f.b.EndWaits()
		return arrive()
	})
}

func TestALeaseThatIsWonAfterEndWaitsIsRefused(t *testing.T) {
	run(t, func(f *fixture) {
		f.endWaitsDuringTry()
		f.refused(f.Context(), lockerr.ErrClosed)
		f.entries(0)
	})
}

// The handle is used up, so only the caller can release the lock.
func TestATakeoverThatIsWonAfterEndWaitsIsReturned(t *testing.T) {
	run(t, func(f *fixture) {
		handle, err := f.acquire().Handle()
		f.is(err, nil)
		f.endWaitsDuringTry()
		l, err := f.b.Resume(f.Context(), handle, f.request)
		f.is(err, nil)
		f.is(l.Release(f.Context()), nil)
		f.entries(0)
	})
}

func TestAWaitThatEndWaitsEndsNamesTheHolder(t *testing.T) {
	run(t, func(f *fixture) {
		f.acquire()
		time.AfterFunc(time.Second, f.b.EndWaits)
		f.is(f.refused(f.Context(), lockerr.ErrClosed), lockerr.ErrHeld)
	})
}

func TestALockerLeavesAnUnreleasedLeaseOnClose(t *testing.T) {
	run(t, func(f *fixture) {
		lk, err := driver.NewLocker(f.store, f.config)
		f.is(err, nil)
		_, err = lk.Acquire(f.Context(), name, nil)
		f.is(err, nil)
		f.is(lk.Close(f.Context()), nil)
		f.entries(1)
	})
}

func (f *fixture) operatorsGet(want error) {
	_, err := f.b.Inspect(f.Context(), name)
	f.is(err, want)
	_, err = f.b.List(f.Context(), "")
	f.is(err, want)
	_, err = f.b.Doctor(f.Context())
	f.is(err, want)
	f.is(f.b.Nodes(f.Context())[0].Err, want)
	f.is(f.b.Break(f.Context(), name, true), want)
}

func TestConfigureRefusesWhatCannotWork(t *testing.T) {
	for want, options := range map[error][]redlock.Options{
		lockerr.ErrUnsupported: {{Cluster: "a"}, {PlainKeys: true}, {Quorum: 2}, {CounterOnly: true}, {Dial: new(net.Dialer).DialContext}},
		lockerr.ErrBadOption:   {{Namespace: "a/b"}, {Namespace: ".."}, {MaxTTL: 25 * time.Hour}, {ConnectWait: -1}, {DriftRate: math.NaN()}},
	} {
		for _, o := range options {
			if _, err := driver.Configure(&o); !errors.Is(err, want) {
				t.Errorf("%+v: got error %v, want %v", o, err, want)
			}
		}
	}
}

func BenchmarkAcquireRelease(b *testing.B) {
	config, _ := driver.Configure(nil)
	direct := func(_ context.Context, _ string, arrive func() error) error { return arrive() }
	d := driver.New(&memstore.Client{Service: &memstore.Service{}, Way: direct}, config)
	b.ReportAllocs()
	for b.Loop() {
		l, err := d.Acquire(b.Context(), contract.Request{Name: name, TTL: ttl})
		if err != nil || l.Release(b.Context()) != nil {
			b.Fatal("not acquired and released:", err)
		}
	}
}

// Faults: F113.
func TestDoctorRehearsesALock(t *testing.T) {
	for _, c := range []struct {
		request string
		fault   fault
		want    error
		says    string
		blames  string
	}{
		{"Try", fails(lockerr.ErrUnfit), lockerr.ErrUnfit, "cannot acquire a lock: server not usable", ""},
		{"Try", hangs, lockerr.ErrNoQuorum, "cannot acquire a lock: no answer in time", "standby"},
		{"Renew", fails(lockerr.ErrNotPermitted), lockerr.ErrNotPermitted, "cannot renew a lock: not permitted", "permission"},
		{"Drop", fails(errDown), lockerr.ErrNoQuorum, "cannot release a lock: connection refused", "standby"},
	} {
		run(t, func(f *fixture) {
			f.next(always, c.request, c.fault)
			findings, err := f.b.Doctor(f.Context())
			f.is(err, lockerr.ErrNoQuorum)
			f.is(err, c.want)
			f.equal("is the caller's deadline", errors.Is(err, context.DeadlineExceeded), false)
			last := findings[len(findings)-1]
			f.equal("severity", last.Severity, backend.SeverityFailure)
			f.equal("text", last.Text, c.says)
			for _, cause := range []string{"standby", "permission"} {
				f.equal("the remedy mentions "+cause, strings.Contains(last.Remedy, cause), cause == c.blames)
			}
			f.equal("events", len(f.events), 0)
		})
	}
}

func TestDoctorWarnsOfATTLThatTheStoreRefuses(t *testing.T) {
	run(t, func(f *fixture) {
		f.grant(3*time.Second, 3*time.Second)
		findings, err := f.b.Doctor(f.Context())
		f.is(err, nil)
		f.equal("severity", findings[len(findings)-1].Severity, backend.SeverityWarning)
		left, err := f.b.List(f.Context(), "")
		f.is(err, nil)
		f.equal("names left", len(left), 0)
	})
}

func TestErrorsSpeakOfOneStore(t *testing.T) {
	run(t, func(f *fixture) {
		f.config.Kind = "MemStore"
		f.b = driver.New(f.store, f.config)
		f.request.NoWait = true
		f.acquire()
		f.equal("held", f.refused(f.Context(), lockerr.ErrHeld).Error(), `redlock: acquire "job": the lock is held by "me"`)
		const unavailable = `redlock: acquire "job": MemStore is unavailable: memory: `
		f.next(always, "Try", fails(errDown))
		f.equal("refusing", f.refused(f.Context(), lockerr.ErrNoQuorum).Error(), unavailable+"connection refused")
		f.next(always, "Try", hangs)
		f.equal("silent", f.refused(f.Context(), lockerr.ErrNoQuorum).Error(), unavailable+"no answer in time")
		f.next(always, "Nodes", fails(errDown))
		f.equal("node", f.b.Nodes(f.Context())[0].Err.Error(), "connection refused")
	})
}

func TestALongWaitIsLoggedOnceForAName(t *testing.T) {
	run(t, func(f *fixture) {
		var log strings.Builder
		f.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		f.b = driver.New(f.store, f.config)
		f.acquire()
		f.request.Wait = time.Minute
		f.crowd(3, func(contract.Request) { _, _ = f.b.Acquire(f.Context(), f.request) })
		f.is(f.b.Close(f.Context()), nil)
		f.equal("lines", strings.Count(log.String(), `still waiting for a lock" name=job held_by=me`), 1)
	})
}

func TestAPanicInTheObserverLeavesNoLease(t *testing.T) {
	run(t, func(f *fixture) {
		config, err := driver.Configure(&redlock.Options{Observer: func(e backend.Event) {
			if e.Kind == backend.EventAcquired {
				panic("mine")
			}
		}})
		f.is(err, nil)
		f.b = driver.New(f.store, config)
		defer func() {
			f.equal("panic", recover(), "mine")
			f.entries(0)
		}()
		f.acquire()
	})
}
