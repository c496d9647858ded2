package driver_test

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"math"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/driver"
	"example.com/redlock/internal/testutil/memstore"
)

func TestOperatorsGetAnErrorFromAHangingStore(t *testing.T) {
	run(t, func(r *rig) {
		r.next(always, "Inspect", hangs)
		r.next(always, "Nodes", hangs)
		r.next(1, "Break", hangs)
		r.operatorsGet(backend.ErrNoQuorum)
		r.equal("standing", r.b.Nodes(r.Context())[0].Standing, "unreachable")
		r.took(0, 6*5*time.Second)
	})
}

func TestAClosedStoreIsNotAsked(t *testing.T) {
	run(t, func(r *rig) {
		l := r.acquire()
		r.is(r.b.Close(r.Context()), nil)
		r.operatorsGet(backend.ErrClosed)
		r.is(l.Extend(r.Context()), backend.ErrClosed)
		r.is(l.Release(r.Context()), backend.ErrClosed)
		r.entries(1)
	})
}

func TestALockerReleasesOnClose(t *testing.T) {
	run(t, func(r *rig) {
		lk, err := driver.NewLocker(r.store, r.config)
		r.is(err, nil)
		_, err = lk.Acquire(r.Context(), name, nil)
		r.is(err, nil)
		r.is(lk.Close(r.Context()), nil)
		r.entries(0)
	})
}

func (r *rig) operatorsGet(want error) {
	_, err := r.b.Inspect(r.Context(), name)
	r.is(err, want)
	_, err = r.b.List(r.Context(), "")
	r.is(err, want)
	_, err = r.b.Doctor(r.Context())
	r.is(err, want)
	r.is(r.b.Nodes(r.Context())[0].Err, want)
	r.is(r.b.Break(r.Context(), name, true), want)
}

func TestConfigureRefusesWhatCannotWork(t *testing.T) {
	for want, options := range map[error][]redlock.Options{
		backend.ErrUnsupported: {{Cluster: "a"}, {PlainKeys: true}, {Quorum: 2}, {CounterOnly: true}},
		backend.ErrBadOption:   {{Namespace: "a/b"}, {Namespace: ".."}, {MaxTTL: 25 * time.Hour}, {ConnectWait: -1}, {DriftRate: math.NaN()}},
	} {
		for _, o := range options {
			if _, err := driver.Configure(&o); !errors.Is(err, want) {
				t.Errorf("%+v: got error %v, want %v", o, err, want)
			}
		}
	}
}

func TestVerifyConnectionIsToldTheHost(t *testing.T) {
	config := &tls.Config{VerifyConnection: func(s tls.ConnectionState) error { return errors.New(s.ServerName) }}
	for address, want := range map[string]string{"[::1]:1": "::1", "db:1": "db"} {
		if got := driver.TLSFor(address, config).VerifyConnection(tls.ConnectionState{}); got.Error() != want {
			t.Errorf("%s is verified as %q", address, got)
		}
	}
}

func BenchmarkAcquireRelease(b *testing.B) {
	config, _ := driver.Configure(nil)
	direct := func(_ context.Context, _ string, arrive func() error) error { return arrive() }
	d := driver.New(&memstore.Client{Service: &memstore.Service{}, Way: direct}, config)
	b.ReportAllocs()
	for b.Loop() {
		l, err := d.Acquire(b.Context(), backend.Request{Name: name, TTL: ttl})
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
	}{
		{"Try", fails(backend.ErrUnfit), backend.ErrUnfit, "cannot take a lock: node unfit"},
		{"Try", hangs, backend.ErrNoQuorum, "cannot take a lock: no answer in time"},
		{"Renew", fails(backend.ErrNotPermitted), backend.ErrNotPermitted, "cannot renew a lock: not permitted"},
		{"Drop", fails(errDown), backend.ErrNoQuorum, "cannot release a lock: connection refused"},
	} {
		run(t, func(r *rig) {
			r.next(always, c.request, c.fault)
			findings, err := r.b.Doctor(r.Context())
			r.is(err, backend.ErrNoQuorum)
			r.is(err, c.want)
			r.equal("is the caller's deadline", errors.Is(err, context.DeadlineExceeded), false)
			last := findings[len(findings)-1]
			r.equal("severity", last.Severity, backend.SeverityFailure)
			r.equal("text", last.Text, c.says)
			r.equal("events", len(r.events), 0)
		})
	}
}

func TestDoctorWarnsOfATTLThatTheStoreRefuses(t *testing.T) {
	run(t, func(r *rig) {
		r.grant(3*time.Second, 3*time.Second)
		findings, err := r.b.Doctor(r.Context())
		r.is(err, nil)
		r.equal("severity", findings[len(findings)-1].Severity, backend.SeverityWarning)
		left, err := r.b.List(r.Context(), "")
		r.is(err, nil)
		r.equal("names left", len(left), 0)
	})
}

func TestErrorsSpeakOfOneStore(t *testing.T) {
	run(t, func(r *rig) {
		r.config.Kind = "MemStore"
		r.b = driver.New(r.store, r.config)
		r.request.NoWait = true
		r.acquire()
		r.equal("held", r.refused(r.Context(), backend.ErrHeld).Error(), `redlock: acquire "job": the name is held by "me"`)
		const unavailable = `redlock: acquire "job": MemStore is unavailable: memory: `
		r.next(always, "Try", fails(errDown))
		r.equal("refusing", r.refused(r.Context(), backend.ErrNoQuorum).Error(), unavailable+"connection refused")
		r.next(always, "Try", hangs)
		r.equal("silent", r.refused(r.Context(), backend.ErrNoQuorum).Error(), unavailable+"no answer in time")
		r.next(always, "Nodes", fails(errDown))
		r.equal("node", r.b.Nodes(r.Context())[0].Err.Error(), "connection refused")
	})
}

func TestALongWaitIsLoggedOnceForAName(t *testing.T) {
	run(t, func(r *rig) {
		var log strings.Builder
		r.config.Logger = slog.New(slog.NewTextHandler(&log, nil))
		r.b = driver.New(r.store, r.config)
		r.acquire()
		r.request.Wait = time.Minute
		r.crowd(3, func(backend.Request) { _, _ = r.b.Acquire(r.Context(), r.request) })
		r.is(r.b.Close(r.Context()), nil)
		r.equal("lines", strings.Count(log.String(), `still waiting for a lock" name=job held_by=me`), 1)
	})
}

func TestAPanicInTheObserverLeavesNoLease(t *testing.T) {
	run(t, func(r *rig) {
		config, err := driver.Configure(&redlock.Options{Observer: func(e backend.Event) {
			if e.Kind == backend.EventAcquired {
				panic("mine")
			}
		}})
		r.is(err, nil)
		r.b = driver.New(r.store, config)
		defer func() {
			r.equal("panic", recover(), "mine")
			r.entries(0)
		}()
		r.acquire()
	})
}
