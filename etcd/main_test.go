package etcd

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"log"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/soak"
)

const (
	// testTimeout is how long a test waits for what must happen.
	testTimeout = 30 * time.Second
	// longTTL is a TTL under which no timer of a claim fires during a test: only a watch wakes it.
	longTTL = time.Hour
)

// servers is a cluster, and a plain client of it.
type servers struct {
	*etcdserver.Cluster
	client *clientv3.Client
}

// shared is the cluster of all tests that harm no member.
var shared servers

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	log.SetOutput(os.Stderr)
	// The tests mostly wait, so the number of cores need not limit their parallelism.
	if err := flag.Set("test.parallel", "8"); err != nil {
		log.Fatal(err)
	}
	if need.Missing(need.Etcd) {
		goleak.VerifyTestMain(m)
		return
	}
	shared = start()
	code := m.Run()
	if err := errors.Join(shared.stop(), goleak.Find()); err != nil {
		log.Fatal(err)
	}
	os.Exit(code)
}

func start() servers {
	ctx, cancel := context.WithTimeout(context.Background(), 2*testTimeout)
	defer cancel()
	cluster := must(etcdserver.Start(ctx, 3))
	return servers{cluster, must(clientv3.New(clientv3.Config{Endpoints: cluster.Addrs(), Logger: zap.NewNop()}))}
}

func (s servers) stop() error { return errors.Join(s.client.Close(), s.Stop()) }

// must is for the steps that set a test up.
func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func wantErr(t testing.TB, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got error %v, want %v", got, want)
	}
}

func testContext(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

func (s servers) store(t *testing.T, options ...grpc.DialOption) *store {
	return storeAt(t, s.URL(), options...)
}

// storeAt returns a store whose connections have these options.
func storeAt(t *testing.T, url string, options ...grpc.DialOption) *store {
	target := must(parseURL(url, must(driver.Configure(nil))))
	target.dialOptions = options
	st := must(newStore(target))
	t.Cleanup(st.close)
	return st
}

func (s servers) locker(t *testing.T, options ...grpc.DialOption) *redlock.Locker {
	return lockerOf(t, s.store(t, options...))
}

func lockerOf(t *testing.T, s *store) *redlock.Locker {
	return closing(t, must(driver.NewLocker(s, must(driver.Configure(&redlock.Options{TTL: longTTL})))))
}

func closing(t testing.TB, lk *redlock.Locker) *redlock.Locker {
	t.Cleanup(func() { _ = leftover.Close(context.Background(), lk) })
	return lk
}

// keys returns all that is stored below a name, the newest first.
func (s servers) keys(t *testing.T, name string) *clientv3.GetResponse {
	newest := clientv3.WithSort(clientv3.SortByCreateRevision, clientv3.SortDescend)
	return must(s.client.Get(testContext(t), "redlock/"+name+"/", clientv3.WithPrefix(), newest))
}

func (s servers) awaitKeys(t *testing.T, name string, n int64) {
	t.Helper()
	await.True(t, testTimeout, "the number of keys is right", func() bool { return s.keys(t, name).Count == n })
}

func (s servers) harness() backendtest.Harness {
	return backendtest.Harness{
		Open: func(t *testing.T) engine.Backend { return driver.New(s.store(t), must(driver.Configure(nil))) },
		Connect: func(t *testing.T, o redlock.Options) (engine.Backend, backendtest.Network) {
			network := must(faultproxy.StartNetwork(s.Addrs()...))
			t.Cleanup(func() { _ = network.Close() })
			st := storeAt(t, "etcd://"+strings.Join(network.Addrs(), ","))
			return driver.New(st, must(driver.Configure(&o))), network
		},
		Entries:  func(t *testing.T, name string) int { return int(s.keys(t, name).Count) },
		Sessions: true,
		Refusals: map[string]func(*testing.T) (engine.Backend, error){
			"wrong password": func(t *testing.T) (engine.Backend, error) {
				addr, trust, _ := startSecureServer(t)
				config := must(driver.Configure(&redlock.Options{TLS: trust}))
				return driver.New(must(newStore(must(parseURL("etcds://app:wrong@"+addr, config)))), config), lockerr.ErrNotPermitted
			},
		},
		EndSessions: func(t *testing.T, name string) {
			for _, kv := range s.keys(t, name).Kvs {
				must(s.client.Revoke(testContext(t), clientv3.LeaseID(kv.Lease)))
			}
		},
		Plant: func(t *testing.T, name string) func() {
			key := "redlock/" + name + "/other"
			must(s.client.Put(testContext(t), key, "no JSON", clientv3.WithLease(must(s.client.Grant(testContext(t), 600)).ID)))
			return func() {
				if must(s.client.Delete(testContext(t), key)).Deleted != 1 {
					t.Error("the foreign key is gone")
				}
			}
		},
	}
}

// parallelLockName lets the test run beside others, and returns a name of its own.
func parallelLockName(t *testing.T) string {
	inParallel(t)
	return rand.Text()
}

// inParallel begins a test that needs etcd and runs beside others.
func inParallel(t *testing.T) {
	need.Installed(t, need.Etcd)
	t.Parallel()
}

func acquire(t *testing.T, lk *redlock.Locker, name string) *redlock.Lease {
	t.Helper()
	l, err := lk.TryAcquire(testContext(t), name, nil)
	wantErr(t, err, nil)
	return l
}

func release(t *testing.T, l *redlock.Lease) {
	t.Helper()
	wantErr(t, l.Release(testContext(t)), nil)
}

type outcome struct {
	lease *redlock.Lease
	err   error
}

type waiter chan outcome

// enqueue returns once a caller waits in the queue.
func enqueue(t *testing.T, lk *redlock.Locker, name string) waiter {
	t.Helper()
	ctx, w := testContext(t), make(waiter, 1)
	queued, markQueued := context.WithCancel(context.Background())
	defer markQueued()
	go func() {
		l, err := lk.Acquire(ctx, name, &redlock.AcquireOptions{OnWait: func(w redlock.Wait) {
			if w.Position >= 0 {
				markQueued()
			}
		}})
		w <- outcome{l, err}
	}()
	select {
	case <-queued.Done():
	case got := <-w:
		t.Fatalf("the caller did not wait: %v", got.err)
	}
	return w
}

func (w waiter) wins(t *testing.T) *redlock.Lease {
	t.Helper()
	got := <-w
	wantErr(t, got.err, nil)
	return got.lease
}

// TestConformance runs alone. The parallel tests start some twenty servers, which would starve it
// of CPU, so that its short leases expire.
func TestConformance(t *testing.T) {
	need.Installed(t, need.Etcd)
	backendtest.Run(t, shared.harness())
}

func TestSoakConformance(t *testing.T) {
	soak.Only(t)
	need.Installed(t, need.Etcd)
	backendtest.Soak(t, shared.harness())
}
