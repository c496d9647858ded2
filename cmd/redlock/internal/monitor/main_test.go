package monitor

import (
	"cmp"
	"context"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unicode"

	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/cmd/redlock/internal/advice"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/cmd/redlock/internal/inspect"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/locktest"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	goleak.VerifyTestMain(m)
}

// countingBackend counts the calls of a backend, and can slow them down.
type countingBackend struct {
	engine.Backend
	// scan delays List and Doctor, stall delays Nodes, and lookup delays Inspect. All are durations.
	scan, stall, lookup             atomic.Int64
	nodes, lists, doctors, inspects atomic.Int64
	// stuck makes Doctor fail, like a store that answers but commits no write.
	stuck atomic.Bool
	// listFails makes List fail while the nodes work.
	listFails atomic.Bool
	// omitSince makes List leave out Since, as ZooKeeper does for a lock with waiters.
	omitSince atomic.Bool
}

func sleep(ctx context.Context, d *atomic.Int64) {
	select {
	case <-time.After(time.Duration(d.Load())):
	case <-ctx.Done():
	}
}

func (b *countingBackend) Nodes(ctx context.Context) []backend.NodeState {
	b.nodes.Add(1)
	sleep(ctx, &b.stall)
	return b.Backend.Nodes(ctx)
}

func (b *countingBackend) List(ctx context.Context, pattern string) ([]backend.Status, error) {
	b.lists.Add(1)
	sleep(ctx, &b.scan)
	if b.listFails.Load() {
		return nil, context.DeadlineExceeded
	}
	found, err := b.Backend.List(ctx, pattern)
	if b.omitSince.Load() {
		for i := range found {
			found[i].Since = time.Time{}
		}
	}
	return found, err
}

func (b *countingBackend) Doctor(ctx context.Context) ([]backend.Finding, error) {
	b.doctors.Add(1)
	sleep(ctx, &b.scan)
	if b.stuck.Load() {
		return nil, context.DeadlineExceeded
	}
	return b.Backend.Doctor(ctx)
}

func (b *countingBackend) Inspect(ctx context.Context, name string) (backend.Status, error) {
	b.inspects.Add(1)
	sleep(ctx, &b.lookup)
	return b.Backend.Inspect(ctx, name)
}

func (b *countingBackend) calls() int64 {
	return b.nodes.Load() + b.lists.Load() + b.doctors.Load() + b.inspects.Load()
}

// fixture is a Monitor of nodes in memory, and a client of the same nodes. Use it inside synctest.Test.
type fixture struct {
	*locktest.Service
	t       *testing.T
	client  *redlock.Locker
	backend *countingBackend
	monitor *Monitor
	routes  http.Handler
}

func newFixture(t *testing.T, n int, o redlock.Options) *fixture {
	t.Helper()
	f := &fixture{t: t}
	f.client, f.Service = locktest.New(t, n, &o)
	var nodes []quorum.Node
	for _, node := range f.Nodes {
		nodes = append(nodes, node.(*memnode.Node).Client())
	}
	b, err := quorum.New(nodes, &quorum.Config{Quorum: o.Quorum, MaxTTL: o.MaxTTL, Logger: slog.New(slog.DiscardHandler)})
	f.must(err)
	f.backend = &countingBackend{Backend: b}
	lk, err := hidden.NewLocker(f.backend, nil)
	f.must(err)
	t.Cleanup(func() { f.must(leftover.Close(context.Background(), lk)) })
	f.monitor = New(inspect.Inspector{Locker: lk, Quorum: o.Quorum}, advice.Advisor{Config: config.Config{MaxTTL: config.Seconds(o.MaxTTL)}}, nil)
	f.routes = f.monitor.routes()
	return f
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

// background runs work until the test ends.
func (f *fixture) background(work func(context.Context)) {
	var running sync.WaitGroup
	running.Go(func() { work(f.t.Context()) })
	f.t.Cleanup(running.Wait)
}

func (f *fixture) start() { f.background(f.monitor.poll) }

func (f *fixture) acquire(name string, o redlock.AcquireOptions) *redlock.Lease {
	f.t.Helper()
	o.Owner = cmp.Or(o.Owner, "holder") // the default has the names of the user and the host
	lease, err := f.client.Acquire(f.t.Context(), name, &o)
	f.must(err)
	return lease
}

// wait puts a caller into the queue for name.
func (f *fixture) wait(name, owner string) {
	f.background(func(ctx context.Context) { _, _ = f.client.Acquire(ctx, name, &redlock.AcquireOptions{Owner: owner}) })
}

// get returns the answer to a request, without HTML's escapes and with plain spaces.
func (f *fixture) get(target string) string {
	f.t.Helper()
	w := httptest.NewRecorder()
	f.routes.ServeHTTP(w, httptest.NewRequest("GET", target, nil))
	if w.Code != http.StatusOK {
		f.t.Fatalf("GET %s returned %d, want 200: %s", target, w.Code, w.Body)
	}
	return strings.ReplaceAll(html.UnescapeString(w.Body.String()), "\u00a0", " ")
}

// want checks that the answer has each of texts, or lacks it if it begins with a minus. A number in an
// expected text must match in full, so that "3 waiting" does not accept "13 waiting".
func (f *fixture) want(target string, texts ...string) {
	f.t.Helper()
	body := f.get(target)
	for _, text := range texts {
		text, lacks := strings.CutPrefix(text, "-")
		if lacks && strings.Contains(body, text) || !lacks && !containsWholeNumbers(body, text) {
			f.t.Fatalf("%s has %q: %v, want %v\n%s", target, text, lacks, !lacks, body)
		}
	}
}

// containsWholeNumbers is like strings.Contains, but a match may not begin or end inside a number.
func containsWholeNumbers(body, text string) bool {
	pattern := regexp.QuoteMeta(text)
	if unicode.IsDigit(rune(text[0])) {
		pattern = `(^|[^\d.,])` + pattern
	}
	if unicode.IsDigit(rune(text[len(text)-1])) {
		pattern += `[.,]?($|[^\d.,])`
	}
	return regexp.MustCompile(pattern).MatchString(body)
}

// wantSeconds checks that a gauge's value is between least and most, inclusive.
func (f *fixture) wantSeconds(gauge string, least, most float64) {
	f.t.Helper()
	_, rest, _ := strings.Cut(f.get("/metrics"), "\nredlock_store_"+gauge+" ")
	value, _, _ := strings.Cut(rest, "\n")
	if got, err := strconv.ParseFloat(value, 64); err != nil || got < least || got > most {
		f.t.Errorf("%s is %q, want %v to %v", gauge, value, least, most)
	}
}
