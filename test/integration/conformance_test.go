package integration

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"testing"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

// conformanceTurns limits the runs of the suite that overlap. Each has many cases and clients at once,
// so together they would fill the processors, and leases would expire.
var conformanceTurns = make(chan struct{}, 2)

func runConformance(t *testing.T, h backendtest.Harness) {
	t.Helper()
	conformanceTurns <- struct{}{}
	defer func() { <-conformanceTurns }()
	backendtest.Run(t, h)
}

// TestConformance judges the backend by the public suite, over the server on PATH. Package quorum
// has other numbers of nodes. It does not run in parallel: its crowd would starve the other tests.
func TestConformance(t *testing.T) { runConformance(t, start(t, 3).farHarness(t)) }

// TestConformanceOnOtherVersions has the oldest and newest Redis, and Valkey. `make test-race` installs them
// where it can, and says if not.
func TestConformanceOnOtherVersions(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	t.Parallel()
	for n, program := range map[int]string{1: "redis-6.2", 2: "newest-redis", 5: "newest-valkey"} {
		t.Run(fmt.Sprint(n, program), func(t *testing.T) {
			t.Parallel()
			options, rs := redisserver.Options{Program: otherServer(t, program)}, start(t, 0)
			for range n {
				rs.Add(options)
			}
			runConformance(t, rs.harness(t))
		})
	}
}

func TestConformanceWithBestEffort(t *testing.T) {
	testaid.Long(t, "it repeats the conformance suite")
	t.Parallel()
	rs := start(t, 1)
	runConformance(t, harnessOf(withBestEffort(rs.URLs()[0]), rs.sum))
}

func TestConformanceWithBestEffortOnOtherServers(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	t.Parallel()
	for _, program := range []string{"redis-6.2", "kvrocks"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			rs := start(t, 0)
			rs.Add(redisserver.Options{Program: otherServer(t, program)})
			runConformance(t, harnessOf(withBestEffort(rs.URLs()[0]), rs.sum))
		})
	}
}

// The replay forwards the commands of a call one by one, inside this process. Beside other tests a call then takes
// hundreds of milliseconds, which is too long for the suite's shortest leases. So this test does not run in parallel.
func TestConformanceOnRedis5(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	rs, addr := services["Redis 5"].startServers(t)
	open := func(t *testing.T) engine.Backend { return dial(t, []string{addr}) }
	declareFor(t, open)
	runConformance(t, harnessOf(open, rs.sum))
}

// Like TestConformance, it has a crowd, and so does not run in parallel.
func TestConformanceBehindTwemproxy(t *testing.T) {
	testaid.Nightly(t, "it repeats the conformance suite")
	rs, addr := service{twemproxy: 3}.startServers(t)
	h := harnessOf(withBestEffort(addr), rs.sum)
	h.Connect = farWithBestEffort(addr)
	h.Entries = nil // waiters poll, so there is no queue
	runConformance(t, h)
}

// withBestEffort is backendtest.Harness.Open for one server.
func withBestEffort(url string) func(*testing.T) engine.Backend {
	return func(t *testing.T) engine.Backend {
		n, err := fixture.OpenNode(url, &redisnode.Options{BestEffort: true})
		fixture.Must(t, err)
		b, err := quorum.New([]quorum.Node{n}, &quorum.Config{BestEffort: true, Logger: quiet, NodeTimeout: longTTL / 4})
		fixture.Must(t, err)
		return b
	}
}

// farWithBestEffort is backendtest.Harness.Connect for one server.
func farWithBestEffort(addr string) func(*testing.T, redlock.Options) (engine.Backend, backendtest.Network) {
	return func(t *testing.T, o redlock.Options) (engine.Backend, backendtest.Network) {
		network := fixture.Network(t, addr)
		o.BestEffort = true
		return dialWith(t, []string{network[0].Addr()}, nil, o), network
	}
}

func TestSoakConformance(t *testing.T) {
	soak.Only(t)
	backendtest.Soak(t, start(t, 3).farHarness(t))
}

// TestContendersOutlastAMinority freezes a server, and then kills another.
func TestContendersOutlastAMinority(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	backendtest.Contend(t, rs.harness(t), func(progress func()) {
		rs.Freeze(0)
		progress()
		rs.Thaw(0)
		if err := rs.Servers[1].Kill(); err != nil {
			t.Fatal(err)
		}
		progress()
		if err := rs.Servers[1].Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

// harness declares the servers, and offers them to the suite.
func (rs *redisServers) harness(t *testing.T) backendtest.Harness {
	open := func(t *testing.T) engine.Backend { return dial(t, rs.URLs()) }
	declareFor(t, open)
	return harnessOf(open, rs.sum)
}

// farHarness is harness with the cases that need a network or further servers.
func (rs *redisServers) farHarness(t *testing.T) backendtest.Harness {
	h := rs.harness(t)
	h.Connect = rs.dialFar
	h.Refusals = refusals
	return h
}

// declareFor declares the nodes that open reaches.
func declareFor(t *testing.T, open func(*testing.T) engine.Backend) {
	first := open(t)
	for _, s := range first.Init(t.Context(), backend.InitOptions{Force: true}) {
		if s.Err != nil {
			t.Fatal(s.Err)
		}
	}
	if err := first.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// harnessOf offers nodes to the suite. sum adds up what they answer to a command.
func harnessOf(open func(*testing.T) engine.Backend, sum func(*testing.T, ...string) int) backendtest.Harness {
	return backendtest.Harness{
		Open: open,
		Entries: func(t *testing.T, name string) int {
			return sum(t, "EXISTS", key(name), key(name)+":queue", key(name)+":shared")
		},
		EndSessions: func(t *testing.T, name string) {
			sum(t, "DEL", key(name), key(name)+":trace", key(name)+":queue", key(name)+":writers")
		},
		Plant: func(t *testing.T, name string) func() {
			planted := sum(t, "APPEND", key(name), "foreign")
			return func() {
				if sum(t, "STRLEN", key(name)) != planted {
					t.Error("the foreign value was changed")
				}
				sum(t, "DEL", key(name))
			}
		},
	}
}

// sum adds up what all servers answer to a command.
func (rs *redisServers) sum(t *testing.T, command ...string) (sum int) {
	t.Helper()
	for i := range rs.Servers {
		n, err := rs.Do(i, command...).AsInt64()
		if err != nil {
			t.Fatal(err)
		}
		sum += int(n)
	}
	return sum
}

// otherServer returns the path of a server that scripts/install-servers.sh has installed.
func otherServer(t *testing.T, folder string) string {
	t.Helper()
	program := fixture.OtherServers + "/" + folder + "/bin/redis-server"
	if folder == "kvrocks" {
		program = fixture.OtherServers + "/kvrocks/bin/kvrocks"
	}
	if _, err := os.Stat(program); err != nil {
		t.Skipf("this test needs %s, which make deps installs with micromamba", folder)
	}
	return program
}

// dial returns a backend over servers.
func dial(t *testing.T, urls []string) engine.Backend {
	t.Helper()
	return dialWith(t, urls, nil, redlock.Options{})
}

// dialFar is backendtest.Harness.Connect. The nodes keep their names, which all clients must agree on.
func (rs *redisServers) dialFar(t *testing.T, o redlock.Options) (engine.Backend, backendtest.Network) {
	var addrs []string
	for _, s := range rs.Servers {
		addrs = append(addrs, s.Addr())
	}
	network := fixture.Network(t, addrs...)
	through := func(ctx context.Context, kind, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, kind, network[slices.Index(addrs, addr)].Addr())
	}
	return dialWith(t, rs.URLs(), through, o), network
}

func dialWith(t *testing.T, urls []string, dial dialFunc, o redlock.Options) engine.Backend {
	t.Helper()
	nodes := make([]quorum.Node, len(urls))
	for i, url := range urls {
		n, err := fixture.OpenNode(url, &redisnode.Options{Dial: dial, BestEffort: o.BestEffort})
		if err != nil {
			t.Fatal(err)
		}
		nodes[i] = n
	}
	b, err := quorum.New(nodes, &quorum.Config{
		Logger: cmp.Or(o.Logger, quiet), NodeTimeout: nodeTimeout, Observer: o.Observer, FailFast: o.FailFast, BestEffort: o.BestEffort,
	})
	if err != nil {
		t.Fatal(err)
	}
	return b
}
