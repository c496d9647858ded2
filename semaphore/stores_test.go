package semaphore_test

import (
	"cmp"
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testutil/memstore"
)

// connectFunc returns a new client of a store. Once cut is set, the client's
// requests get no answer. Of o, only Logger and Observer apply.
type connectFunc func(o redlock.Options, cut *atomic.Bool) engine.Backend

// onBothEngines runs test in virtual time, with one Redis node and with a consistent store.
func onBothEngines(t *testing.T, test func(*testing.T, connectFunc)) {
	onBothEnginesAt(t, roundTrip, test)
}

func onBothEnginesAt(t *testing.T, roundTrip time.Duration, test func(*testing.T, connectFunc)) {
	t.Parallel()
	for name, newStore := range map[string]func(*testing.T, time.Duration) connectFunc{"redis": newRedis, "driver": newConsistent} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, newStore(t, roundTrip)) })
		})
	}
}

func newRedis(t *testing.T, roundTrip time.Duration) connectFunc {
	node := memnode.New("node")
	node.Delay(roundTrip / 2)
	node.DelayReplies(roundTrip / 2)
	return func(o redlock.Options, cut *atomic.Bool) engine.Backend {
		client := node.Client().On(memnode.Any, func(r memnode.Request) {
			if !cut.Load() {
				r.Pass()
			}
		})
		b, err := quorum.New([]quorum.Node{client}, &quorum.Config{Logger: o.Logger, Observer: o.Observer})
		must(t, err)
		b.Init(t.Context(), backend.InitOptions{Force: true})
		return b
	}
}

func newConsistent(t *testing.T, roundTrip time.Duration) connectFunc {
	return newSlowStore(t, roundTrip, 0)
}

// newSlowStore returns a consistent store that spends perRequest on one request after the other.
func newSlowStore(t *testing.T, roundTrip, perRequest time.Duration) connectFunc {
	service := &memstore.Service{WakeFront: true}
	busy := make(chan struct{}, 1)
	return func(o redlock.Options, cut *atomic.Bool) engine.Backend {
		way := func(ctx context.Context, _ string, arrive func() error) error {
			if cut.Load() {
				<-ctx.Done()
				return ctx.Err()
			}
			if perRequest > 0 {
				busy <- struct{}{}
				<-time.After(perRequest)
				<-busy
			}
			return memstore.RoundTrip(ctx, roundTrip, arrive)
		}
		config, err := driver.Configure(&o)
		must(t, err)
		return driver.New(&memstore.Client{Service: service, Way: way, Stay: 3 * time.Second}, config)
	}
}

// open returns a Locker, and the switch that cuts it off.
func (connect connectFunc) open(t *testing.T, o redlock.Options) (*redlock.Locker, *atomic.Bool) {
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	cut := new(atomic.Bool)
	return newLocker(t, connect(o, cut)), cut
}

func newLocker(t *testing.T, b engine.Backend) *redlock.Locker {
	lk, err := hidden.NewLocker(b, &redlock.Options{TTL: 30 * time.Second})
	must(t, err)
	t.Cleanup(func() {
		_ = lk.Close(context.Background()) // fails for a client that is cut off
		time.Sleep(time.Minute)            // lets the requests in flight end
	})
	return lk
}

// costs counts the calls that reach backends. The Observer does not see them.
type costs struct{ locks, inspections atomic.Int64 }

// open returns a Locker whose calls are counted.
func (c *costs) open(t *testing.T, connect connectFunc) *redlock.Locker {
	return newLocker(t, countingBackend{connect(redlock.Options{Logger: slog.New(slog.DiscardHandler)}, new(atomic.Bool)), c})
}

type countingBackend struct {
	engine.Backend
	*costs
}

func (b countingBackend) Acquire(ctx context.Context, r contract.Request) (contract.Lease, error) {
	b.locks.Add(1)
	return b.Backend.Acquire(ctx, r)
}

func (b countingBackend) Peek(ctx context.Context, r contract.PeekRequest) (contract.PeekResult, error) {
	b.inspections.Add(1)
	return b.Backend.Peek(ctx, r)
}

func (b countingBackend) Inspect(ctx context.Context, name string) (backend.Status, error) {
	b.inspections.Add(1)
	return b.Backend.Inspect(ctx, name)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
