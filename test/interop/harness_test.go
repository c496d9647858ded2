// Package interop tests that, with plain keys, this project excludes and is
// excluded by the Redlock clients of others on the same servers: redsync for
// Go, and the npm packages redlock and ioredis for Node.js.
//
// They exclude each other because all of them set the lock's own name, as a
// string, only if it does not exist, with an expiry, and delete it only by
// comparison. The tests are named after what must hold; each runs on one, three
// and five real servers.
package interop

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/rueidis"
	"golang.org/x/sys/unix"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fixture"
)

const (
	// patience bounds a wait for what must happen.
	patience = fixture.Patience
	// longTTL is longer than any test.
	longTTL = 30 * time.Second
	// shortTTL is for leases that are to expire. A node timeout is a part of it,
	// so it cannot be very short on a busy machine.
	shortTTL = 1500 * time.Millisecond
)

func TestMain(m *testing.M) {
	logging.Disable() // of connections to servers that a test has killed
	if os.Getenv(holderEnv) != "" {
		os.Exit(holdUntilKilled())
	}
	fixture.Main(m, 16, removeNode)
}

// instant is a time on the host's monotonic clock, in nanoseconds. All processes
// of a host share it, those of Node.js too (process.hrtime).
type instant int64

func now() instant {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic(err) // the clock exists on every system that these tests run on
	}
	return instant(ts.Nano())
}

func (i instant) add(d time.Duration) instant { return i + instant(d) }

// errRefused: a quorum of nodes said that others have the name.
var errRefused = errors.New("the name is taken")

// client is a Redlock client of one kind.
type client interface {
	// try makes one attempt. The error is errRefused if others hold the name.
	try(name string, ttl time.Duration) (held, error)
	// wait waits for other holders until ctx ends. The lock is not renewed.
	wait(ctx context.Context, name string, ttl time.Duration) (held, error)
	// close gives up the connections.
	close()
}

// held is a lock that some client believes to hold.
type held interface {
	// from and until bound the time in which its holder may act, unless it calls
	// release before.
	from() instant
	until() instant
	extend() error
	// release returns when it was called.
	release() (instant, error)
}

// kind is one of the implementations that are to exclude each other.
type kind struct {
	name string
	open func(t *testing.T, addrs []string) client
}

var (
	ours    = kind{"redlock", openOurs}
	redsync = kind{"redsync", openRedsync}
	nodejs  = kind{"node-redlock", openNode}
	rivals  = []kind{redsync, nodejs}
)

// sizes are how many servers each test runs on.
var sizes = []int{1, 3, 5}

// onEachSize runs test on one, three and five fresh servers, side by side: it mostly waits.
func onEachSize(t *testing.T, test func(t *testing.T, rs *redisServers)) {
	onSizes(t, sizes, test)
}

func onSizes(t *testing.T, sizes []int, test func(t *testing.T, rs *redisServers)) {
	t.Parallel()
	for _, n := range sizes {
		t.Run(fmt.Sprintf("nodes=%d", n), func(t *testing.T) {
			t.Parallel()
			test(t, start(t, n))
		})
	}
}

// eachPair runs test for us before each rival, and for each rival before us.
func eachPair(t *testing.T, rs *redisServers, test func(t *testing.T, name string, first, second kind)) {
	for _, rival := range rivals {
		for _, pair := range [][2]kind{{ours, rival}, {rival, ours}} {
			name := pair[0].name + " before " + pair[1].name
			t.Run(name, func(t *testing.T) {
				test(t, strings.ReplaceAll(fmt.Sprintf("%s/%d", name, len(rs.Servers)), " ", "-"), pair[0], pair[1])
			})
		}
	}
}

// redisServers are the servers of one test.
type redisServers struct{ *fixture.Redis }

func start(t *testing.T, n int) *redisServers {
	t.Helper()
	return &redisServers{fixture.StartRedis(t, n)}
}

func (rs *redisServers) addrs() []string {
	var addrs []string
	for _, s := range rs.Servers {
		addrs = append(addrs, s.Addr())
	}
	return addrs
}

func (rs *redisServers) quorum() int { return len(rs.Servers)/2 + 1 }

// open returns a client of all nodes that ends with the test.
func (rs *redisServers) open(t *testing.T, k kind) client {
	t.Helper()
	c := k.open(t, rs.addrs())
	t.Cleanup(c.close)
	return c
}

// do sends a command to node i.
func (rs *redisServers) do(i int, args ...any) any {
	rs.T.Helper()
	var words []string
	for _, arg := range args {
		words = append(words, fmt.Sprint(arg))
	}
	reply, err := rs.Do(i, words...).ToAny()
	if err != nil && !rueidis.IsRedisNil(err) {
		rs.T.Fatalf("node %d: %v: %v", i+1, args, err)
	}
	return reply
}

// forget deletes a key on all nodes, as expiry does.
func (rs *redisServers) forget(name string) {
	rs.T.Helper()
	for i := range rs.Servers {
		rs.do(i, "DEL", name)
	}
}

// kill ends the first so many servers.
func (rs *redisServers) kill(count int) { rs.Kill(rs.All()[:count]...) }

// key is all there is to know about a key on one node: its kind and value, and
// the moment at which it expires in ms of the node's clock, or -1.
type key struct {
	dump    any
	expires any
}

// look returns what the nodes have under a name.
func (rs *redisServers) look(name string) []key {
	rs.T.Helper()
	var keys []key
	for i := range rs.Servers {
		keys = append(keys, key{rs.do(i, "DUMP", name), rs.do(i, "PEXPIRETIME", name)})
	}
	return keys
}

// lookAtAll returns what the nodes have under a name that is held, once the last
// of them has it: a client holds as soon as most have.
func (rs *redisServers) lookAtAll(t *testing.T, name string) (keys []key) {
	t.Helper()
	await.True(t, patience, "every node has "+name, func() bool {
		keys = rs.look(name)
		return !slices.ContainsFunc(keys, func(k key) bool { return k.dump == nil })
	})
	return keys
}

// same fails if the nodes do not have what they had.
func (rs *redisServers) same(t *testing.T, name, after string, before []key) {
	t.Helper()
	for i, k := range rs.look(name) {
		if k != before[i] {
			t.Errorf("node %d after %s: %q until %v, before it %q until %v",
				i+1, after, k.dump, k.expires, before[i].dump, before[i].expires)
		}
	}
}

// options are those of our clients: plain keys, and a node timeout that a busy
// machine does not reach.
func options() *redlock.Options {
	return &redlock.Options{
		PlainKeys: true, NodeTimeout: 2 * time.Second, ConnectWait: 3 * time.Second,
		Logger: slog.New(slog.DiscardHandler),
	}
}

// openLocker returns our client itself, for tests of what only it has.
func (rs *redisServers) openLocker(t *testing.T) *redlock.Locker {
	t.Helper()
	return rs.open(t, ours).(*ourClient).lk
}

func mustTry(t *testing.T, c client, name string, ttl time.Duration) held {
	t.Helper()
	h, err := c.try(name, ttl)
	if err != nil {
		t.Fatalf("trying %s returned %v, want the lock", name, err)
	}
	return h
}

func mustRelease(t *testing.T, h held) {
	t.Helper()
	if _, err := h.release(); err != nil {
		t.Errorf("release: %v", err)
	}
}
