package report_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	slog.SetDefault(slog.New(slog.DiscardHandler))
	os.Exit(m.Run())
}

const ttl = 10 * time.Second

var errDown = errors.New("down")

// fixture is an observed Locker on one of the two engines, in virtual time.
type fixture struct {
	*testing.T
	lk *redlock.Locker
	// log is what lk has logged.
	log testaid.Buffer
	// rival uses the same store, and has no Observer.
	rival *redlock.Locker
	// nodes is nil on the driver engine.
	nodes []locktest.Node
	// storeErr, if set, makes every request to the driver engine's store fail with that error.
	storeErr atomic.Pointer[error]
	// hook, unless nil, runs in the Observer after the event was recorded.
	hook atomic.Pointer[redlock.Observer]

	mu     sync.Mutex // guards events
	events []redlock.Event
}

func onBothEngines(t *testing.T, test func(*fixture)) {
	t.Run("quorum", func(t *testing.T) { onQuorum(t, test) })
	t.Run("driver", func(t *testing.T) { onDriver(t, test) })
}

func onQuorum(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t}
		rival, service := locktest.New(t, 3, nil)
		f.rival = rival
		f.nodes = service.Nodes
		f.lk = service.Open(t, f.options())
		test(f)
	})
}

func onDriver(t *testing.T, test func(*fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{T: t}
		service := &memstore.Service{}
		f.rival = f.openDriver(service, &redlock.Options{})
		f.lk = f.openDriver(service, f.options())
		test(f)
	})
}

func (f *fixture) options() *redlock.Options {
	return &redlock.Options{Observer: f.observe, Logger: slog.New(slog.NewTextHandler(&f.log, nil))}
}

func (f *fixture) openDriver(service *memstore.Service, o *redlock.Options) *redlock.Locker {
	config, err := driver.Configure(o)
	f.is(err, nil)
	lk, err := driver.NewLocker(&memstore.Client{Service: service, Way: f.intercept}, config)
	f.is(err, nil)
	f.Cleanup(func() { _ = lk.Close(context.Background()) })
	return lk
}

func (f *fixture) intercept(_ context.Context, _ string, arrive func() error) error {
	if err := f.storeErr.Load(); err != nil {
		return *err
	}
	return arrive()
}

// setDown takes the whole store down, or up again.
func (f *fixture) setDown(down bool) {
	for _, n := range f.nodes {
		n.Down(down)
	}
	f.storeErr.Store(nil)
	if down {
		f.storeErr.Store(&errDown)
	}
}

func (f *fixture) observe(e redlock.Event) {
	f.mu.Lock()
	f.events = append(f.events, e)
	f.mu.Unlock()
	if hook := f.hook.Load(); hook != nil {
		(*hook)(e)
	}
}

// on makes the Observer call hook for each event of the given kind.
func (f *fixture) on(kind redlock.EventKind, hook func()) {
	f.hook.Store(new(redlock.Observer(func(e redlock.Event) {
		if e.Kind == kind {
			hook()
		}
	})))
}

// observed waits until all queued events are delivered, and returns those of the given kinds.
func (f *fixture) observed(kinds ...redlock.EventKind) []redlock.Event {
	synctest.Wait()
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.events), func(e redlock.Event) bool { return !slices.Contains(kinds, e.Kind) })
}

// wantEvents waits for unrenewed leases to expire, and then checks all events so far that begin or end a
// wait or a lease. It returns the last of these events.
func (f *fixture) wantEvents(want string) redlock.Event {
	f.Helper()
	time.Sleep(3 * ttl)
	events := f.observed(redlock.EventAcquiring, redlock.EventAcquired, redlock.EventAcquireFailed,
		redlock.EventReleased, redlock.EventMoved, redlock.EventLost)
	var words []string
	for _, e := range events {
		word := string(e.Kind)
		if e.Loss != "" {
			word += " (" + string(e.Loss) + ")"
		}
		words = append(words, word)
	}
	if got := strings.Join(words, ", "); got != want {
		f.Fatalf("got the events\n%s\nwant\n%s", got, want)
	}
	if len(events) == 0 {
		return redlock.Event{}
	}
	return events[len(events)-1]
}

func (f *fixture) acquire(lk *redlock.Locker, o *redlock.AcquireOptions) *redlock.Lease {
	f.Helper()
	l, err := lk.Acquire(f.Context(), "x", o)
	f.is(err, nil)
	return l
}

// use acquires and releases a lock once a second for d, so that the Locker notices the state of its nodes.
func (f *fixture) use(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		if l, err := f.lk.Acquire(f.Context(), "x", &redlock.AcquireOptions{Wait: time.Second}); err == nil {
			_ = l.Release(f.Context()) // a node may fail meanwhile
		}
	}
}

func (f *fixture) is(got, want error) {
	f.Helper()
	if !errors.Is(got, want) {
		f.Fatalf("got error %v, want %v", got, want)
	}
}

func (f *fixture) wantTime(what string, got, want time.Duration) {
	f.Helper()
	if got != want {
		f.Errorf("%s is %v, want %v", what, got, want)
	}
}
