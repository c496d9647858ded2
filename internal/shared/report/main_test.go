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
	"example.com/redlock/driver"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
	"example.com/redlock/memnode"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	slog.SetDefault(slog.New(slog.DiscardHandler))
	os.Exit(m.Run())
}

const ttl = 10 * time.Second

var errDown = errors.New("down")

// rig is an observed Locker on one of the two engines, in virtual time.
type rig struct {
	*testing.T
	lk *redlock.Locker
	// rival uses the same store, and has no Observer.
	rival *redlock.Locker
	// nodes are those of the Redis engine, and nil on the other.
	nodes []*memnode.Node
	// storeErr, unless nil, is what every request to the store of the driver engine fails with.
	storeErr atomic.Pointer[error]
	// hook, unless nil, runs in the Observer after the event was recorded.
	hook atomic.Pointer[redlock.Observer]

	mu     sync.Mutex // guards events
	events []redlock.Event
}

func onBothEngines(t *testing.T, test func(*rig)) {
	t.Run("quorum", func(t *testing.T) { onQuorum(t, test) })
	t.Run("driver", func(t *testing.T) { onDriver(t, test) })
}

func onQuorum(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t}
		rival, service := locktest.New(t, 3, nil)
		r.rival = rival
		r.nodes = service.Nodes
		r.lk = service.Open(t, &redlock.Options{Observer: r.observe})
		test(r)
	})
}

func onDriver(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t}
		service := &memstore.Service{}
		r.rival = r.openDriver(service, nil)
		r.lk = r.openDriver(service, r.observe)
		test(r)
	})
}

func (r *rig) openDriver(service *memstore.Service, observer redlock.Observer) *redlock.Locker {
	config, err := driver.Configure(&redlock.Options{Observer: observer})
	r.is(err, nil)
	lk, err := driver.NewLocker(&memstore.Client{Service: service, Way: r.way}, config)
	r.is(err, nil)
	r.Cleanup(func() { _ = lk.Close(context.Background()) })
	return lk
}

func (r *rig) way(_ context.Context, _ string, arrive func() error) error {
	if err := r.storeErr.Load(); err != nil {
		return *err
	}
	return arrive()
}

// setDown takes the whole store down, or up again.
func (r *rig) setDown(down bool) {
	for _, n := range r.nodes {
		n.Down(down)
	}
	r.storeErr.Store(nil)
	if down {
		r.storeErr.Store(&errDown)
	}
}

func (r *rig) observe(e redlock.Event) {
	r.mu.Lock()
	r.events = append(r.events, e)
	r.mu.Unlock()
	if hook := r.hook.Load(); hook != nil {
		(*hook)(e)
	}
}

// on makes the Observer call f for each event of a kind.
func (r *rig) on(kind redlock.EventKind, f func()) {
	r.hook.Store(new(redlock.Observer(func(e redlock.Event) {
		if e.Kind == kind {
			f()
		}
	})))
}

// heard returns the events of these kinds, once all that are queued have been delivered.
func (r *rig) heard(kinds ...redlock.EventKind) []redlock.Event {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.events), func(e redlock.Event) bool { return !slices.Contains(kinds, e.Kind) })
}

// wantLife lets every lease run out that is not renewed, and checks the beginnings and ends since the
// start. It returns the last of them.
func (r *rig) wantLife(want string) redlock.Event {
	r.Helper()
	time.Sleep(3 * ttl)
	events := r.heard(redlock.EventAcquiring, redlock.EventAcquired, redlock.EventAcquireFailed,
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
		r.Fatalf("got the events\n%s\nwant\n%s", got, want)
	}
	if len(events) == 0 {
		return redlock.Event{}
	}
	return events[len(events)-1]
}

func (r *rig) acquire(lk *redlock.Locker, o *redlock.AcquireOptions) *redlock.Lease {
	r.Helper()
	l, err := lk.Acquire(r.Context(), "x", o)
	r.is(err, nil)
	return l
}

// use tries a lock once a second for d, so that the Locker hears from its nodes.
func (r *rig) use(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(time.Second) {
		if l, err := r.lk.Acquire(r.Context(), "x", &redlock.AcquireOptions{Wait: time.Second}); err == nil {
			_ = l.Release(r.Context()) // a node may fail meanwhile
		}
	}
}

func (r *rig) is(got, want error) {
	r.Helper()
	if !errors.Is(got, want) {
		r.Fatalf("got error %v, want %v", got, want)
	}
}

func (r *rig) wantTime(what string, got, want time.Duration) {
	r.Helper()
	if got != want {
		r.Errorf("%s is %v, want %v", what, got, want)
	}
}
