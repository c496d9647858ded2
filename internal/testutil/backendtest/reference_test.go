package backendtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testutil/memstore"
)

// These are the mistakes that a store under package driver cannot make.
const (
	lossUnreported   memstore.Mistake = "nobody is told of a loss"
	lossReportedLate memstore.Mistake = "the holder is told of a loss after the name is free"
	extendRevives    memstore.Mistake = "an extension of a lost lease succeeds"
	waitDeaf         memstore.Mistake = "a waiter does not hear its context end"
	lateWinKept      memstore.Mistake = "a lease that is won after the context has ended stays"
	ctxOwnsLease     memstore.Mistake = "the lease ends with the context of Acquire"
	nilNil           memstore.Mistake = "neither a lease nor an error"
	namesFolded      memstore.Mistake = "names that differ are taken for the same"
	stopForbids      memstore.Mistake = "a lease whose renewal was stopped is not extended"
	keepUnchecked    memstore.Mistake = "a lease that has ended keeps its name"
	releaseUnchecked memstore.Mistake = "release does not ask who holds the name"
	lossHeldUp       memstore.Mistake = "many losses are told late"
	renewalsSpin     memstore.Mistake = "renewals are repeated without a back-off"
	eventsApart      memstore.Mistake = "the events of a call come from another goroutine"
	// These two are mistakes of the way and of the service.
	renewalsQueue   memstore.Mistake = "renewals wait behind new callers"
	deadWaiterStays memstore.Mistake = "a dead waiter keeps its place for its TTL"
	// hesitant is none: a lease that no quorum extended in time is still held.
	hesitant memstore.Mistake = "the first extension finds no quorum"
	// plain is none either.
	plain memstore.Mistake = "no shared mode, no handles and no kept names"
)

// reference returns the harness of a new service in memory, which is a millisecond away.
func reference(m memstore.Mistake) Harness {
	s := &memstore.Service{Mistake: m}
	open := func(t *testing.T, o redlock.Options, stay time.Duration) (Backend, Network) {
		o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
		o.Observer = flawedObserver(o.Observer, m)
		config, err := driver.Configure(&o)
		if err != nil {
			t.Fatal(err)
		}
		w := &memNetwork{}
		if m == renewalsQueue {
			w.connection = make(chan struct{}, 1)
		}
		var store driver.Store = &memstore.Client{Service: s, Way: w.carry, Stay: stay}
		if m == plain {
			store = plainStore{store}
		}
		return flawed{driver.New(store, config), m}, w
	}
	return Harness{
		Connect: func(t *testing.T, o redlock.Options) (Backend, Network) {
			if m == deadWaiterStays {
				return open(t, o, 0)
			}
			return open(t, o, 5*time.Second)
		},
		Open: func(t *testing.T) Backend {
			b, _ := open(t, redlock.Options{}, 0)
			return b
		},
		Entries:     func(_ *testing.T, name string) int { return s.Entries(name) },
		EndSessions: func(_ *testing.T, name string) { s.EndSessions(name) },
		Sessions:    true,
		Refusals: map[string]func(*testing.T) (Backend, error){
			"wrong password": func(t *testing.T) (Backend, error) {
				b, w := open(t, redlock.Options{}, 0)
				w.(*memNetwork).denied = true
				return b, lockerr.ErrNotPermitted
			},
		},
		Plant: func(t *testing.T, name string) func() {
			s.SetForeign(name, true)
			return func() {
				if !s.SetForeign(name, false) {
					t.Error("the foreign entry is gone")
				}
			}
		},
	}
}

// memNetwork is a Network to a service in memory.
type memNetwork struct {
	roundTrip    atomic.Int64
	down, silent atomic.Bool
	// denied refuses the login. It is set before the first request.
	denied bool
	// connection, unless nil, holds one while a request is under way.
	connection chan struct{}
}

func (w *memNetwork) SetRoundTrip(d time.Duration) { w.roundTrip.Store(int64(d)) }

func (w *memNetwork) SetSilent(silent bool) { w.silent.Store(silent) }

func (w *memNetwork) SetDown(down bool) error {
	w.down.Store(down)
	return nil
}

func (w *memNetwork) carry(ctx context.Context, _ string, arrive func() error) error {
	if w.denied {
		return lockerr.ErrNotPermitted
	}
	if w.connection != nil {
		select {
		case w.connection <- struct{}{}:
			defer func() { <-w.connection }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	if err := memstore.Delay(ctx, time.Millisecond+time.Duration(w.roundTrip.Load())); err != nil {
		return err
	}
	switch {
	case w.down.Load():
		return errors.New("connection refused")
	case w.silent.Load():
		<-ctx.Done()
		return ctx.Err()
	}
	return arrive()
}

func flawedObserver(observer func(backend.Event), m memstore.Mistake) func(backend.Event) {
	if observer != nil && m == eventsApart {
		return func(e backend.Event) { go observer(e) }
	}
	return observer
}

// plainStore is no driver.Mover, and keeps no names.
type plainStore struct{ driver.Store }

func (plainStore) Limits() backend.Limits {
	return backend.Limits{MinTTL: 2 * time.Second, MaxTTL: time.Hour}
}

type flawed struct {
	Backend
	mistake memstore.Mistake
}

func (b flawed) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	heard, lost := ctx, r.Lost
	switch b.mistake {
	case lossUnreported:
		r.Lost = nil
	case lossReportedLate:
		r.Lost = func(err error) { time.AfterFunc(r.TTL/10, func() { lost(err) }) }
	case lossHeldUp:
		r.Lost = func(err error) { time.AfterFunc(2*time.Second, func() { lost(err) }) }
	case waitDeaf, lateWinKept:
		heard = context.WithoutCancel(ctx)
	case namesFolded:
		r.Name = fmt.Sprintf("%.40s", r.Name)
	case plain:
		if r.Mode == backend.Shared {
			return nil, lockerr.ErrUnsupported
		}
	}
	l, err := b.Backend.Acquire(heard, r)
	switch {
	case err != nil && b.mistake == nilNil:
		return nil, nil
	case err != nil:
		return nil, err
	case b.mistake == lateWinKept && ctx.Err() != nil:
		return nil, ctx.Err()
	case b.mistake == ctxOwnsLease:
		context.AfterFunc(ctx, l.StopRenewal)
	}
	if b.mistake == renewalsSpin {
		go func() {
			for err := error(nil); err == nil || errors.Is(err, lockerr.ErrNoQuorum); err = l.Extend(ctx) {
				<-time.After(10 * time.Millisecond)
			}
		}()
	}
	free := func() { _ = b.Break(context.Background(), r.Name, true) }
	return &flawedLease{free: free, Lease: l, mistake: b.mistake}, nil
}

type flawedLease struct {
	contract.Lease
	mistake memstore.Mistake
	free    func()
}

func (l *flawedLease) Release(ctx context.Context) error {
	if l.mistake == releaseUnchecked {
		defer l.free()
	}
	return l.Lease.Release(ctx)
}

func (l *flawedLease) Extend(ctx context.Context) error {
	if l.mistake == hesitant && time.Now().Before(l.Deadline()) {
		l.mistake = ""
		return lockerr.ErrNoQuorum
	}
	if err := l.Lease.Extend(ctx); l.mistake != extendRevives || !errors.Is(err, lockerr.ErrLost) {
		return err
	}
	return nil
}

func (l *flawedLease) StopRenewal() {
	if l.Lease.StopRenewal(); l.mistake == stopForbids {
		_, _ = l.Handle()
	}
}

func (l *flawedLease) KeepUntil(ctx context.Context, end time.Time) error {
	return l.Keep(ctx, time.Until(end))
}

func (l *flawedLease) Keep(ctx context.Context, d time.Duration) error {
	if l.mistake == keepUnchecked {
		return nil
	}
	return l.Lease.Keep(ctx, d)
}
