package once_test

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/testutil/memstore"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/once"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	goleak.VerifyTestMain(m)
}

const (
	ms        = time.Millisecond
	roundTrip = 2 * ms
	// soon is enough for a few hand-overs, and much less than any poll or timeout.
	soon = 50 * ms
	name = "page"
)

// store is a store in virtual time.
type store struct {
	t *testing.T
	// nodes is empty for a consistent store, which is service.
	nodes      []*memnode.Node
	bestEffort bool
	service    *memstore.Service
	// uneven, unless nil, adds up to 0.4 ms to the way from each new client to each node, so that votes are split.
	uneven *rand.Rand
	// requests counts what the clients have sent to the store, or to its first node.
	requests atomic.Int64
	// gets makes the processes use Get instead of Do for a job.
	gets bool
}

// onEachStore runs test in virtual time, on both engines and in both modes.
func onEachStore(t *testing.T, test func(*testing.T, *store)) {
	for _, kind := range []struct {
		name       string
		nodes      int
		bestEffort bool
	}{{"one Redis", 1, false}, {"best effort", 1, true}, {"three Redis", 3, false}, {"consistent", 0, false}} {
		t.Run(kind.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &store{t: t, bestEffort: kind.bestEffort, service: &memstore.Service{WakeFront: true}}
				for i := range kind.nodes {
					node := memnode.New(fmt.Sprint("node", i))
					node.Delay(roundTrip / 2)
					node.DelayReplies(roundTrip / 2)
					s.nodes = append(s.nodes, node)
				}
				t.Cleanup(func() { pass(time.Minute) }) // lets the requests in flight end
				test(t, s)
			})
		})
	}
}

// withDoAndGet is onEachStore for a test that holds for both functions.
func withDoAndGet(t *testing.T, test func(*testing.T, *store)) {
	t.Run("Do", func(t *testing.T) { onEachStore(t, test) })
	t.Run("Get", func(t *testing.T) {
		onEachStore(t, func(t *testing.T, s *store) {
			s.gets = true
			test(t, s)
		})
	})
}

// process is a Locker with its own connection to the store.
type process struct {
	*redlock.Locker
	// cut keeps its requests from being answered.
	cut  atomic.Bool
	gets bool
}

// open returns a process that has already used the store. Of o, only Logger, Observer and FailFast apply.
func (s *store) open(o redlock.Options) *process {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	p := &process{gets: s.gets}
	var err error
	p.Locker, err = hidden.NewLocker(s.connect(o, &p.cut), nil)
	must(s.t, err)
	s.t.Cleanup(func() { _ = p.Close(context.Background()) }) // fails for a process that is cut off
	must(s.t, p.Do(s.t.Context(), "warm-up", nil, func(context.Context, *redlock.Lease) error { return nil }))
	return p
}

func (s *store) openMany(n int) (processes []*process) {
	for range n {
		processes = append(processes, s.open(redlock.Options{}))
	}
	return processes
}

func (s *store) connect(o redlock.Options, cut *atomic.Bool) engine.Backend {
	if len(s.nodes) == 0 {
		config, err := driver.Configure(&o)
		must(s.t, err)
		return driver.New(&memstore.Client{Service: s.service, Stay: 3 * time.Second, Way: func(ctx context.Context, _ string, arrive func() error) error {
			s.requests.Add(1)
			if cut.Load() {
				<-ctx.Done()
				return ctx.Err()
			}
			return memstore.RoundTrip(ctx, roundTrip, arrive)
		}}, config)
	}
	var clients []quorum.Node
	for i, node := range s.nodes {
		client := node.Client()
		if s.uneven != nil {
			extra := upTo(s.uneven, 400*time.Microsecond)
			client = client.On(memnode.Any, func(r memnode.Request) { time.AfterFunc(extra, r.Pass) })
		}
		clients = append(clients, client.On(memnode.Any, func(r memnode.Request) {
			if i == 0 {
				s.requests.Add(1)
			}
			if !cut.Load() {
				r.Pass()
			}
		}))
	}
	b, err := quorum.New(clients, &quorum.Config{Logger: o.Logger, Observer: o.Observer, FailFast: o.FailFast, BestEffort: s.bestEffort})
	must(s.t, err)
	if !s.bestEffort {
		b.Init(s.t.Context(), backend.InitOptions{Force: true})
	}
	return b
}

// hold acquires the lock as a client that does not use package once.
func (s *store) hold(mode redlock.Mode) *redlock.Lease {
	l, err := s.open(redlock.Options{}).Acquire(s.t.Context(), name, &redlock.AcquireOptions{Mode: mode})
	must(s.t, err)
	return l
}

// job is a result that takes a while to make.
type job struct {
	takes       time.Duration
	exists      atomic.Bool
	looks, runs atomic.Int64
}

func (j *job) done(context.Context) (bool, error) {
	j.looks.Add(1)
	pass(ms)
	return j.exists.Load(), nil
}

func (j *job) work(ctx context.Context, _ *redlock.Lease) error {
	j.runs.Add(1)
	if err := memstore.Delay(ctx, j.takes); err != nil {
		return err
	}
	j.exists.Store(true)
	return nil
}

// result is the outcome of one call.
type result struct {
	ran  bool
	err  error
	took time.Duration
}

func (r result) String() string { return fmt.Sprintf("(%v, %v) after %v", r.ran, r.err, r.took) }

// call calls once.Do or once.Get with the job's own functions.
func (j *job) call(ctx context.Context, p *process, o *once.Options) result {
	return p.run(ctx, name, o, j.done, j.work)
}

// run calls once.Do, or once.Get with a value that is of no interest.
func (p *process) run(ctx context.Context, name string, o *once.Options,
	done func(context.Context) (bool, error), work func(context.Context, *redlock.Lease) error) result {
	began := time.Now()
	if !p.gets {
		ran, err := once.Do(ctx, p.Locker, name, o, done, work)
		return result{ran, err, time.Since(began)}
	}
	var ran atomic.Bool
	_, err := once.Get(ctx, p.Locker, name, o, func(ctx context.Context) (_ struct{}, found bool, err error) {
		found, err = done(ctx)
		return struct{}{}, found, err
	}, func(ctx context.Context, l *redlock.Lease) (struct{}, error) {
		ran.Store(true)
		return struct{}{}, work(ctx, l)
	})
	return result{ran.Load(), err, time.Since(began)}
}

// start runs n calls at the same time, and returns a function that waits for their results.
func start(n int, call func(i int) result) (wait func() []result) {
	results := make([]result, n)
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { results[i] = call(i) })
	}
	return func() []result {
		wg.Wait()
		return results
	}
}

// wantSuccess demands that all calls have succeeded in time, and that the given number of them have run the work.
func wantSuccess(t *testing.T, results []result, workers int, within time.Duration) {
	t.Helper()
	ran := 0
	for _, r := range results {
		if r.err != nil || r.took > within {
			t.Fatalf("a call returned %v after %v, want nil within %v", r.err, r.took, within)
		}
		if r.ran {
			ran++
		}
	}
	if ran != workers {
		t.Errorf("%d calls have run the work, want %d", ran, workers)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// pass lets d pass on the fake clock.
func pass(d time.Duration) { time.Sleep(d) }
