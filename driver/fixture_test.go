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
	"example.com/redlock/driver"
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

// rig is a backend over a store in memory.
type rig struct {
	*testing.T
	b      *driver.Backend
	store  *memstore.Client
	config driver.Config
	// request is what acquire asks for. Its Lost writes to lost.
	request backend.Request
	lost    chan error
	begun   time.Time

	mu     sync.Mutex // guards what follows
	routes map[string]route
	events []backend.EventKind
}

// run runs a test in a bubble, and demands that each claim is closed once in the end.
func run(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, routes: map[string]route{}, lost: make(chan error, 8), begun: time.Now()}
		r.request = backend.Request{Name: name, TTL: ttl, Owner: "me", Lost: func(err error) { r.lost <- err }}
		r.store = &memstore.Client{Service: &memstore.Service{}, Way: r.way}
		var err error
		r.config, err = driver.Configure(&redlock.Options{Logger: slog.New(slog.DiscardHandler), Observer: r.observe})
		r.is(err, nil)
		r.b = driver.New(r.store, r.config)
		defer func() {
			r.is(r.b.Close(t.Context()), nil)
			time.Sleep(10 * ttl)
			r.equal("open claims", r.store.Claims.Load(), int64(0))
		}()
		test(r)
	})
}

// observe records the events of calls and leases.
func (r *rig) observe(e backend.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e.Node == "" {
		r.events = append(r.events, e.Kind)
	}
}

func (r *rig) way(ctx context.Context, request string, arrive func() error) error {
	r.mu.Lock()
	to := r.routes[request]
	r.routes[request] = route{to.fault, to.left - 1, to.sent + 1}
	r.mu.Unlock()
	if to.left > 0 {
		return to.fault(ctx, arrive)
	}
	return arrive()
}

// next has the next n requests of a kind meet f.
func (r *rig) next(n int, request string, f fault) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.routes[request] = route{fault: f, left: n}
}

// sent counts the requests of a kind since the last call of next.
func (r *rig) sent(request string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.routes[request].sent
}

func (r *rig) acquire() backend.Lease {
	r.Helper()
	l, err := r.b.Acquire(r.Context(), r.request)
	r.is(err, nil)
	return l
}

// refused demands that Acquire fails with want.
func (r *rig) refused(ctx context.Context, want error) error {
	r.Helper()
	_, err := r.b.Acquire(ctx, r.request)
	r.is(err, want)
	return err
}

func (r *rig) is(err, want error) {
	r.Helper()
	if !errors.Is(err, want) {
		r.Fatalf("got error %v, want %v", err, want)
	}
}

func (r *rig) equal(what string, got, want any) {
	r.Helper()
	if got != want {
		r.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func (r *rig) entries(want int) {
	r.Helper()
	r.equal("entries in the store", r.store.Entries(name), want)
}

// took demands that the test has run for so long.
func (r *rig) took(least, most time.Duration) {
	r.Helper()
	if d := time.Since(r.begun); d < least || d > most {
		r.Errorf("%v have passed, want %v to %v", d, least, most)
	}
}

// grant has the store promise less than it gives.
func (r *rig) grant(byTry, byRenew time.Duration) {
	r.b = driver.New(stingyStore{r.store, byTry, byRenew}, r.config)
}

type stingyStore struct {
	driver.Store
	byTry, byRenew time.Duration
}

type stingyClaim struct {
	driver.Claim
	store stingyStore
}

func (s stingyStore) Claim(r backend.Request, wake func()) driver.Claim {
	return stingyClaim{s.Store.Claim(r, wake), s}
}

func (c stingyClaim) Try(ctx context.Context) (driver.Turn, error) {
	turn, err := c.Claim.Try(ctx)
	turn.Lasts = c.store.byTry
	return turn, err
}

func (c stingyClaim) Renew(ctx context.Context) (time.Duration, error) {
	_, err := c.Claim.Renew(ctx)
	return c.store.byRenew, err
}

// boundTries lets only n tries of a class be in flight.
func (r *rig) boundTries(n int) {
	r.config.MaxTries = n
	r.b = driver.New(r.store, r.config)
}
