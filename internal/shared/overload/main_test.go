package overload_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	goleak.VerifyTestMain(m)
}

const (
	hot       = "hot"
	roundTrip = 2 * time.Millisecond
	work      = 20 * time.Millisecond
	timeout   = 500 * time.Millisecond
	// capacity is how often a second a single caller could do its work under the lock.
	capacity = float64(time.Second) / float64(work+2*roundTrip)
)

// store is a store in memory, a round trip away.
type store struct {
	open    func(*redlock.Options) *redlock.Locker
	setDown func(bool)
	// freeze makes the store silent for good.
	freeze func()
}

func newQuorum(t *testing.T) store { return newRedis(t, false) }

func newBestEffort(t *testing.T) store { return newRedis(t, true) }

func newRedis(t *testing.T, bestEffort bool) store {
	_, service := locktest.New(t, 1, &redlock.Options{BestEffort: bestEffort})
	node := service.Nodes[0]
	node.Delay(roundTrip / 2)
	node.DelayReplies(roundTrip / 2)
	return store{setDown: node.Down, freeze: node.Freeze, open: func(o *redlock.Options) *redlock.Locker {
		o.BestEffort = bestEffort
		return service.Open(t, o)
	}}
}

func newDriver(t *testing.T) store {
	service := &memstore.Service{WakeFront: true}
	var down, frozen atomic.Bool
	way := func(ctx context.Context, _ string, arrive func() error) error {
		if frozen.Load() {
			<-ctx.Done()
			return ctx.Err()
		}
		return memstore.RoundTrip(ctx, roundTrip, func() error {
			if down.Load() {
				return errors.New("down")
			}
			return arrive()
		})
	}
	return store{setDown: down.Store, freeze: func() { frozen.Store(true) }, open: func(o *redlock.Options) *redlock.Locker {
		config, err := driver.Configure(o)
		must(t, err)
		lk, err := driver.NewLocker(&memstore.Client{Service: service, Way: way}, config)
		must(t, err)
		t.Cleanup(func() { _ = lk.Close(context.Background()) })
		return lk
	}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pass lets d pass on the fake clock.
func pass(d time.Duration) { time.Sleep(d) }

// fixture is an observed Locker and its rival on one store, under a fake clock.
type fixture struct {
	*testing.T
	store
	lk, rival *redlock.Locker
	log       testaid.Buffer
	// hook, unless nil, runs in the Observer.
	hook atomic.Pointer[redlock.Observer]

	mu     sync.Mutex // guards the fields below
	events []redlock.Event
	// order has the labels of the callers of join, as they got the lock.
	order []string
}

func onBothEngines(t *testing.T, test func(*fixture)) {
	t.Run("quorum", func(t *testing.T) { onStore(t, newQuorum, test) })
	t.Run("driver", func(t *testing.T) { onStore(t, newDriver, test) })
}

func onStore(t *testing.T, newStore func(*testing.T) store, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t, store: newStore(t)}
		f.lk = f.observed(redlock.Options{})
		f.rival = f.open(&redlock.Options{Owner: "rival", Logger: slog.New(slog.DiscardHandler)})
		test(f)
	})
}

// observed opens a Locker that reports to the fixture.
func (f *fixture) observed(o redlock.Options) *redlock.Locker {
	o.Logger = slog.New(slog.NewTextHandler(&f.log, nil))
	o.Observer = func(e redlock.Event) {
		f.mu.Lock()
		f.events = append(f.events, e)
		f.mu.Unlock()
		if hook := f.hook.Load(); hook != nil {
			(*hook)(e)
		}
	}
	return f.open(&o)
}

// lockers returns f.lk, and as many other observed Lockers as make n.
func (f *fixture) lockers(n int) []*redlock.Locker {
	lockers := []*redlock.Locker{f.lk}
	for len(lockers) < n {
		lockers = append(lockers, f.observed(redlock.Options{}))
	}
	return lockers
}

// heard returns the events of one kind so far.
func (f *fixture) heard(kind redlock.EventKind) []redlock.Event {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.events), func(e redlock.Event) bool { return e.Kind != kind })
}

func (f *fixture) wantOverloads(began, ended int) {
	f.Helper()
	if b, e := len(f.heard(redlock.EventOverloadBegan)), len(f.heard(redlock.EventOverloadEnded)); b != began || e != ended {
		f.Errorf("%d overloads have begun and %d have ended, want %d and %d", b, e, began, ended)
	}
}

// within returns a context with a deadline.
func (f *fixture) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	f.Cleanup(cancel)
	return ctx
}

// block lets the rival take the lock, and returns what releases it.
func (f *fixture) block() (unblock func()) { return f.blockName(hot) }

// blockSlot is block for the only slot of a semaphore.
func (f *fixture) blockSlot() (unblock func()) { return f.blockName(hot + "#0") }

func (f *fixture) blockName(name string) (unblock func()) {
	f.Helper()
	l, err := f.rival.Acquire(f.Context(), name, nil)
	must(f.T, err)
	return func() { must(f.T, l.Release(f.Context())) }
}

// miss lets n callers at once run out of time behind a holder, after d.
func (f *fixture) miss(n int, d time.Duration) {
	var calls sync.WaitGroup
	for range n {
		calls.Go(func() {
			_, err := f.lk.Acquire(f.within(d), hot, nil)
			f.wantErr(err, redlock.ErrHeld, context.DeadlineExceeded)
		})
	}
	calls.Wait()
}

// overload begins a limit for callers with a timeout of about d. The rival holds the lock until unblock.
func (f *fixture) overload(d time.Duration) (unblock func()) {
	unblock = f.block()
	f.miss(3, d)
	return unblock
}

// hangingUp returns a context with a deadline in a minute, which is cancelled after d.
func (f *fixture) hangingUp(d time.Duration) context.Context {
	ctx, cancel := context.WithCancel(f.within(time.Minute))
	time.AfterFunc(d, cancel)
	return ctx
}

func (f *fixture) wantErr(err error, want ...error) {
	f.Helper()
	for _, w := range want {
		if !errors.Is(err, w) {
			f.Errorf("got %v, want %v", err, w)
		}
	}
}

// join starts a caller, gives it the time to reach its queue, and returns a channel for its result.
func (f *fixture) join(ctx context.Context, label string, o *redlock.AcquireOptions) <-chan error {
	result := make(chan error, 1)
	go func() {
		result <- f.lk.Do(ctx, hot, o, func(context.Context, *redlock.Lease) error {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.order = append(f.order, label)
			return nil
		})
	}()
	time.Sleep(10 * roundTrip)
	return result
}

// compose acquires part for the composed lock "pool", under a context that ends with the wait.
func (f *fixture) compose(part string) (*redlock.Lease, error) {
	return hidden.ComposeAfter(f.lk, 0, "pool", nil, func(acquire hidden.AcquireFunc) (*redlock.Lease, error) {
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		defer cancel()
		return acquire(ctx, part, nil)
	})
}

// wantQueue checks how many callers are in the store's queue.
func (f *fixture) wantQueue(want int) {
	f.Helper()
	status, err := f.rival.Inspect(f.Context(), hot)
	must(f.T, err)
	if status.Waiting != want {
		f.Errorf("%d callers are in the store's queue, want %d", status.Waiting, want)
	}
}

// wantOrder checks which callers of join get the lock in the next moments.
func (f *fixture) wantOrder(want ...string) {
	f.Helper()
	time.Sleep(50 * roundTrip)
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(f.order, want) {
		f.Errorf("the lock went to %v, want %v", f.order, want)
	}
	f.order = nil
}

// wantFair checks that callers with this timeout are served as they arrive, although each has more time left than
// the one before.
func (f *fixture) wantFair(timeout time.Duration, unblock func()) {
	f.Helper()
	labels := []string{"a", "b", "c", "d"}
	for _, label := range labels {
		f.join(f.within(timeout), label, nil)
	}
	unblock()
	f.wantOrder(labels...)
}
