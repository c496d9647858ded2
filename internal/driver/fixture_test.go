package driver_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testutil/memstore"
)

// Package backendtest runs the conformance suite over this package. These tests add the faults.

const (
	name = "job"
	ttl  = 12 * time.Second
	// validity is ttl without the margin for drift and late timers.
	validity = ttl - ttl/100 - 252*time.Millisecond
	always   = 1 << 30
)

var errDown = errors.New("connection refused")

// fault is what becomes of a request.
type fault func(ctx context.Context, arrive func() error) error

func fails(err error) fault { return func(context.Context, func() error) error { return err } }

func hangs(ctx context.Context, _ func() error) error {
	<-ctx.Done()
	return ctx.Err()
}

func losesReply(_ context.Context, arrive func() error) error {
	_ = arrive()
	return errDown
}

// answersAfter does not heed ctx, as a process that was stopped does not.
func answersAfter(d time.Duration) fault {
	return func(_ context.Context, arrive func() error) error {
		defer time.Sleep(d)
		return arrive()
	}
}

// route is the way of one kind of request. The next so many as left says meet the fault.
type route struct {
	fault      fault
	left, sent int
}

// fixture is a backend over a store in memory.
type fixture struct {
	*testing.T
	b      *driver.Backend
	store  *memstore.Client
	config driver.Config
	// request is what acquire asks for. Its Lost writes to lost.
	request contract.Request
	lost    chan error
	begun   time.Time

	mu     sync.Mutex // guards what follows
	routes map[string]route
	events []backend.EventKind
}

// run runs a test in a bubble, and demands that each claim is closed once in the end.
func run(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, routes: map[string]route{}, lost: make(chan error, 8), begun: time.Now()}
		f.request = contract.Request{Name: name, TTL: ttl, Owner: "me", Lost: func(err error) { f.lost <- err }}
		f.store = &memstore.Client{Service: &memstore.Service{}, Way: f.way}
		var err error
		f.config, err = driver.Configure(&redlock.Options{Logger: slog.New(slog.DiscardHandler), Observer: f.observe})
		f.is(err, nil)
		f.b = driver.New(f.store, f.config)
		defer func() {
			f.is(f.b.Close(t.Context()), nil)
			time.Sleep(10 * ttl)
			f.equal("open claims", f.store.Claims.Load(), int64(0))
		}()
		test(f)
	})
}

// observe records the events of calls and leases.
func (f *fixture) observe(e backend.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if e.Node == "" {
		f.events = append(f.events, e.Kind)
	}
}

func (f *fixture) way(ctx context.Context, request string, arrive func() error) error {
	f.mu.Lock()
	to := f.routes[request]
	f.routes[request] = route{to.fault, to.left - 1, to.sent + 1}
	f.mu.Unlock()
	if to.left > 0 {
		return to.fault(ctx, arrive)
	}
	return arrive()
}

// next has the next n requests of a kind meet a failure.
func (f *fixture) next(n int, request string, failure fault) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.routes[request] = route{fault: failure, left: n}
}

// sent counts the requests of a kind since the last call of next.
func (f *fixture) sent(request string) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.routes[request].sent
}

func (f *fixture) acquire() contract.Lease {
	f.Helper()
	l, err := f.b.Acquire(f.Context(), f.request)
	f.is(err, nil)
	return l
}

// refused demands that Acquire fails with want.
func (f *fixture) refused(ctx context.Context, want error) error {
	f.Helper()
	_, err := f.b.Acquire(ctx, f.request)
	f.is(err, want)
	return err
}

func (f *fixture) is(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("got error %v, want %v", err, want)
	}
}

func (f *fixture) equal(what string, got, want any) {
	f.Helper()
	if got != want {
		f.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (f *fixture) entries(want int) {
	f.Helper()
	f.equal("entries in the store", f.store.Entries(name), want)
}

// took demands that the test has run for so long.
func (f *fixture) took(least, most time.Duration) {
	f.Helper()
	if d := time.Since(f.begun); d < least || d > most {
		f.Errorf("%v have passed, want %v to %v", d, least, most)
	}
}

// grant has the store promise less than it gives.
func (f *fixture) grant(byTry, byRenew time.Duration) {
	f.b = driver.New(shortGrantStore{f.store, byTry, byRenew}, f.config)
}

type shortGrantStore struct {
	driver.Store
	byTry, byRenew time.Duration
}

type shortGrantClaim struct {
	driver.Claim
	store shortGrantStore
}

func (s shortGrantStore) Claim(r contract.Request, wake func()) driver.Claim {
	return shortGrantClaim{s.Store.Claim(r, wake), s}
}

func (c shortGrantClaim) Try(ctx context.Context) (driver.Turn, error) {
	turn, err := c.Claim.Try(ctx)
	turn.Lasts = c.store.byTry
	return turn, err
}

func (c shortGrantClaim) Renew(ctx context.Context) (time.Duration, error) {
	_, err := c.Claim.Renew(ctx)
	return c.store.byRenew, err
}

// boundTries lets only n tries of a class be in flight.
func (f *fixture) boundTries(n int) {
	f.config.MaxTries = n
	f.b = driver.New(f.store, f.config)
}
