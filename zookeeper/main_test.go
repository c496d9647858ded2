package zookeeper

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"io"
	"log"
	"log/slog"
	"os"
	"path"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"
	"go.uber.org/goleak"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/need"
)

const (
	// testTimeout is how long a test waits for what must happen.
	testTimeout = 40 * time.Second
	// lasting is a TTL whose timers never help a test.
	lasting = 20 * time.Minute
)

var (
	// cluster serves all tests. Those that harm it do not run in parallel.
	cluster *zkserver.Cluster
	anyone  = zk.WorldACL(zk.PermAll)
)

func TestMain(m *testing.M) {
	// The tests mostly wait, so the number of cores is no measure.
	if err := flag.Set("test.parallel", "8"); err != nil {
		log.Fatal(err)
	}
	if need.Missing(need.ZooKeeper) {
		goleak.VerifyTestMain(m)
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 3*testTimeout)
	var err error
	cluster, err = zkserver.Config{Snapshot: wornSnapshot()}.Start(ctx, 3)
	if cancel(); err != nil {
		log.Fatal(err)
	}
	code := m.Run()
	if err := errors.Join(cluster.Stop(), goleak.Find()); err != nil {
		log.Fatal(err)
	}
	os.Exit(code)
}

// setup is a test with a base of its own. The lock that it is about is "job".
type setup struct {
	*testing.T
	ctx  context.Context
	base string
}

func newSetup(t *testing.T) *setup {
	need.Installed(t, need.ZooKeeper)
	ctx, cancel := context.WithTimeout(t.Context(), 2*testTimeout)
	t.Cleanup(cancel)
	return &setup{t, ctx, "/" + rand.Text()}
}

func parallelSetup(t *testing.T) *setup {
	t.Parallel()
	return newSetup(t)
}

func (s *setup) want(err, want error) {
	s.Helper()
	if !errors.Is(err, want) {
		s.Fatalf("got error %v, want %v", err, want)
	}
}

type client struct {
	*driver.Backend
	store *store
}

func (s *setup) open(url string, o redlock.Options) client {
	s.Helper()
	if o.ConnectWait == 0 {
		o.ConnectWait = testTimeout
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	store, cfg, err := newStore(url, &o)
	s.want(err, nil)
	b := driver.New(store, cfg)
	s.Cleanup(func() { _ = b.Close(context.Background()) })
	return client{b, store}
}

func (s *setup) client() client { return s.open(cluster.URL()+s.base, redlock.Options{}) }

func (s *setup) proxy(upstream string) *faultproxy.Proxy {
	proxy, err := faultproxy.Start(upstream)
	s.want(err, nil)
	s.Cleanup(func() { _ = proxy.Close() })
	return proxy
}

func (s *setup) proxied() (client, *faultproxy.Proxy) {
	proxy := s.proxy(cluster.Addrs()[0])
	return s.open("zk://"+proxy.Addr()+s.base, redlock.Options{}), proxy
}

// session returns the oldest for a TTL, or nil.
func (c client) session(ttl time.Duration) *session {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	for _, z := range c.store.sessions {
		if z.ttl == ttl && !z.ended() {
			return z
		}
	}
	return nil
}

// start starts a server that no other test uses.
func (s *setup) start(cfg zkserver.Config) *zkserver.Cluster {
	s.Helper()
	server, err := cfg.Start(s.ctx, 1)
	s.want(err, nil)
	s.Cleanup(func() { _ = server.Stop() })
	return server
}

// raw returns a client that is not ours.
func (s *setup) raw() *zk.Conn { return s.rawAt(cluster.Addrs()) }

func (s *setup) rawAt(members []string) *zk.Conn {
	conn, _, err := zk.Connect(members, testTimeout, zk.WithLogger(log.New(io.Discard, "", 0)))
	s.want(err, nil)
	s.Cleanup(conn.Close)
	return conn
}

func job(ttl time.Duration) contract.Request {
	return contract.Request{Name: "job", TTL: ttl, Owner: "ours"}
}

func (s *setup) hold(c client, r contract.Request) contract.Lease {
	s.Helper()
	l, err := c.Acquire(s.ctx, r)
	s.want(err, nil)
	return l
}

// release allows for a slow machine, on which the release goes on in the background.
func (s *setup) release(l contract.Lease) {
	s.Helper()
	s.want(ignore(l.Release(s.ctx), lockerr.ErrNoQuorum), nil)
}

func (s *setup) refused(c client, r contract.Request, want error) {
	s.Helper()
	r.NoWait = true
	_, err := c.Acquire(s.ctx, r)
	s.want(err, want)
}

// enqueue returns once a caller waits in the queue. The function waits for what its Acquire returns.
func (s *setup) enqueue(c client, r contract.Request) func(want error) contract.Lease {
	s.Helper()
	queued, markQueued := context.WithCancel(s.ctx)
	defer markQueued()
	r.OnWait = func(w backend.Wait) {
		if w.Position >= 0 {
			markQueued()
		}
	}
	var l contract.Lease
	done := make(chan error, 1)
	go func() {
		var err error
		l, err = c.Acquire(s.ctx, r)
		done <- err
	}()
	select {
	case <-queued.Done():
	case err := <-done:
		s.Fatalf("Acquire did not wait, and returned the error %v", err)
	}
	return func(want error) contract.Lease {
		s.Helper()
		s.want(<-done, want)
		return l
	}
}

// entries waits until the queue has n entries, and returns it.
func (s *setup) entries(c client, n int) (q queue) {
	s.Helper()
	await.True(s, testTimeout, "the queue has its length", func() bool {
		var err error
		q, err = query(s.ctx, c.store, adminTTL, func(z *session) (queue, error) { return z.readLatestQueue(s.base + "/job") })
		return err == nil && len(q) == n
	})
	return q
}

// plant has another client create a node and its parents.
func (s *setup) plant(node string, flags int32) (remove func()) {
	s.Helper()
	z := &session{ensemble: new(ensemble), acl: anyone, conn: s.raw()}
	var created string
	s.want(z.withParents(path.Dir(node), func() (err error) {
		created, err = z.conn.Create(node, []byte("theirs"), flags, anyone)
		return err
	}), nil)
	return func() { s.want(z.conn.Delete(created, 0), nil) }
}

// leader waits until all members serve, and returns the index of one.
func (s *setup) leader() int {
	s.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*testTimeout)
	defer cancel()
	s.want(cluster.Whole(ctx), nil)
	i, err := cluster.Leader(ctx)
	s.want(err, nil)
	return i
}

// catchUp has a client that is not ours see all writes so far.
func (s *setup) catchUp(raw *zk.Conn) {
	s.Helper()
	_, err := raw.Multi(&zk.CheckVersionRequest{Path: "/", Version: anyVersion})
	s.want(err, nil)
}
