package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/redisnode"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/certs"
	"example.com/redlock/testkit/faultproxy"
	"example.com/redlock/testkit/redisserver"
)

// topologies start servers, and return their URL.
var topologies = map[string]func(*testing.T) string{
	"one server": func(t *testing.T) string { return start(t, 1).URLs()[0] },
	"Sentinel": func(t *testing.T) string {
		return sentinelStart(t, redisserver.SentinelOptions{DownAfter: sentinelsStay}).URL()
	},
	"Cluster": func(t *testing.T) string {
		return startCluster(t, redisserver.ClusterOptions{NodeTimeout: calmTimeout}).URL()
	},
}

// inEachTopology gives a test the options of a namespace of its own, which is ready for use.
func inEachTopology(t *testing.T, test func(t *testing.T, url string, o redlock.Options)) {
	for name, startServers := range topologies {
		t.Run(name, func(t *testing.T) {
			longUnless(t, name, "one server")
			t.Parallel()
			url := startServers(t)
			open(t, []string{url}, nil)
			inBothModes(t, "client", func(t *testing.T, bestEffort bool) {
				o := redlock.Options{BestEffort: bestEffort}
				if bestEffort {
					o.Namespace = "other"
				}
				test(t, url, o)
			})
		})
	}
}

// nat carries all connections of a client with a round trip of 20 ms, and can forget them.
type nat struct {
	mu      sync.Mutex // guards proxies
	proxies faultproxy.Network
}

func (n *nat) dial(ctx context.Context, network, address string) (net.Conn, error) {
	proxy, err := faultproxy.Start(address)
	if err != nil {
		return nil, err
	}
	faultproxy.Network{proxy}.SetRoundTrip(20 * time.Millisecond)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.proxies = append(n.proxies, proxy)
	return new(net.Dialer).DialContext(ctx, network, proxy.Addr())
}

func (n *nat) each(do func(*faultproxy.Proxy)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, proxy := range n.proxies {
		do(proxy)
	}
}

func TestDroppedConnectionsCostNoLeaseAndLittleTime(t *testing.T) {
	t.Parallel()
	inEachTopology(t, func(t *testing.T, url string, o redlock.Options) {
		var n nat
		t.Cleanup(func() { n.each(func(p *faultproxy.Proxy) { p.Close() }) })
		o.TTL = 3 * time.Second
		limit := time.Second
		if o.BestEffort {
			limit += 600 * time.Millisecond // the pause for holders
		}
		// A busy machine can spoil a try, whereas waiting for the connection's timeout spoils all.
		await.True(t, patience, "the lock is quick, and the lease survives", func() bool {
			idle, holder := dialOpen(t, url, &redisnode.Hooks{Dial: n.dial}, o), dialOpen(t, url, &redisnode.Hooks{Dial: n.dial}, o)
			defer closeLocker(t, idle)
			defer closeLocker(t, holder)
			_ = mustAcquire(t, idle, "before", nil).Release(t.Context()) // only the connections matter
			held := mustAcquire(t, holder, "held", nil)
			elapse(200 * time.Millisecond)
			n.each(func(p *faultproxy.Proxy) { p.Abandon(false) })
			began := time.Now()
			_, err := idle.TryAcquire(t.Context(), "after", nil)
			took := time.Since(began)
			elapse(o.TTL - took)
			t.Logf("the lock took %v (%v); the lease: %v", took, err, context.Cause(held.Context()))
			return err == nil && took < limit && held.Context().Err() == nil
		})
	})
}

// The server answers a login meanwhile, so it could be taken for a healthy one behind a dead connection.
func TestAPauseOfWritesCostsNoConnection(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	closeLocker(t, rs.open(nil))
	// On a busy machine the pause can end before the client probes the server, so there may be several tries.
	await.True(t, patience, "the client probes the server once, and keeps its connection", func() bool {
		var dials atomic.Int64
		lk := dialOpen(t, rs.URLs()[0], &redisnode.Hooks{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		}}, redlock.Options{TTL: longTTL, NodeTimeout: answerTime})
		defer closeLocker(t, lk)
		held := mustAcquire(t, lk, "x", nil)
		before := connected(rs)
		dials.Store(0)
		rs.Text(0, "CLIENT", "PAUSE", "700", "WRITE")
		err := held.Extend(t.Context())
		after := connected(rs)
		t.Logf("Extend returned %v after %d dials; the connections %v became %v", err, dials.Load(), before, after)
		lostOne := slices.ContainsFunc(before, func(id string) bool { return !slices.Contains(after, id) })
		return err == nil && dials.Load() == 1 && !lostOne
	})
}

const slowHandshake = 1200 * time.Millisecond

// Each call is the first of its Locker, as in the command.
func TestSlowDialsDelayACallButDoNotFailIt(t *testing.T) {
	testaid.Long(t, "it waits for several slow dials in a row")
	t.Parallel()
	slow := &redisnode.Hooks{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		select {
		case <-time.After(slowHandshake):
		case <-ctx.Done():
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}}
	inEachTopology(t, func(t *testing.T, url string, o redlock.Options) {
		o.NodeTimeout = answerTime
		ctx := t.Context()
		var calls sync.WaitGroup
		for name, call := range map[string]func(*redlock.Locker) (any, error){
			"TryAcquire": func(lk *redlock.Locker) (any, error) { return lk.TryAcquire(ctx, "x", nil) },
			"Inspect":    func(lk *redlock.Locker) (any, error) { return lk.Inspect(ctx, "x") },
			"List":       func(lk *redlock.Locker) (any, error) { return lk.List(ctx, "") },
			"Init":       func(lk *redlock.Locker) (any, error) { return lk.Init(ctx, nil) },
			"Doctor":     func(lk *redlock.Locker) (any, error) { return lk.Doctor(ctx) },
		} {
			lk := dialOpen(t, url, slow, o)
			calls.Go(func() {
				if _, err := call(lk); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		calls.Wait()
	})
}

func TestAHolderReconnectsWhenTLSHasBecomeSlow(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	var slow atomic.Bool
	l := tls.NewListener(fixture.Listen(t), &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		if slow.Load() {
			elapse(slowHandshake)
		}
		cert, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
		return &cert, err
	}})
	fixture.Forward(t, l, rs.Servers[0].Addr)
	lk := open(t, []string{"rediss://" + l.Addr().String()}, &redlock.Options{TTL: longTTL, TLS: &tls.Config{RootCAs: ca.Pool(t)}})
	held := mustAcquire(t, lk, "x", nil)
	slow.Store(true)
	rs.sum(t, "CLIENT", "KILL", "TYPE", "normal")
	await.True(t, patience, "the lease is extended", func() bool { return held.Extend(t.Context()) == nil })
}

// The name follows the master, so both connections have the same address before and after.
func TestASubscriptionLeavesADemotedMasterOfACluster(t *testing.T) {
	testaid.Long(t, "it waits for a cluster and its failover")
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Shards: 1, Replicas: 1, NodeTimeout: calmTimeout})
	master, replica := c.Servers()[0], c.Servers()[1]
	var named atomic.Pointer[redisserver.Server]
	named.Store(master)
	lk := dialOpen(t, "redis+cluster://redis.test", &redisnode.Hooks{Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, named.Load().Addr())
	}}, redlock.Options{BestEffort: true, NodeTimeout: nodeTimeout})
	release(t, mustAcquire(t, lk, "x", &redlock.AcquireOptions{MinHold: time.Hour}))
	enqueue(t, lk, "x", redlock.AcquireOptions{})
	channels := func(s *redisserver.Server) int { return len(askMember(t, s, "PUBSUB", "CHANNELS").([]any)) }
	await.True(t, patience, "the waiter listens", func() bool { return channels(master) == 3 })
	named.Store(replica)
	askMember(t, replica, "CLUSTER", "FAILOVER")
	await.True(t, patience, "it listens only at the new master", func() bool { return channels(master) == 0 && channels(replica) == 3 })
}

// A virtual address moves to a server that has every grant but the holder's, so the rival sees no sign
// of loss. It notices the dead connection first, because the holder's next ping is half a second away.
func TestAHolderReclaimsFirstAfterASilentFailover(t *testing.T) {
	t.Parallel()
	// A busy machine can make the holder late in one try, whereas too short a pause fails all.
	await.True(t, patience, "the rival is kept out", func() bool {
		rs := start(t, 2)
		proxy := fixture.Proxy(t, rs.Servers[0].Addr())
		o := &redlock.Options{BestEffort: true, NodeTimeout: nodeTimeout}
		rival := openBlank(t, []string{proxy.URL()}, o)
		caughtUp(t, rival, 0)
		mustAcquire(t, openBlank(t, []string{proxy.URL()}, o), "x", nil)
		proxy.Retarget(rs.Servers[1].Addr())
		proxy.Abandon(false)
		_, err := rival.TryAcquire(t.Context(), "x", nil)
		return errors.Is(err, redlock.ErrHeld)
	})
}
