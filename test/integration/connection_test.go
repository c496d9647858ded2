package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fixture"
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

// inSilenceTicks times a call in the way that a client times a silent connection: it counts short sleeps,
// which leaves out stalls. A client that waits for the connection's timeout needs two seconds of them on any machine.
func inSilenceTicks(call func() error) (took time.Duration, err error) {
	const tick = 25 * time.Millisecond
	done := make(chan error)
	go func() { done <- call() }()
	for {
		select {
		case err := <-done:
			return took, err
		case <-time.After(tick):
			took += tick
		}
	}
}

func TestDroppedConnectionsCostNoLeaseAndLittleTime(t *testing.T) {
	testaid.Nightly(t, "it measures how soon a dead connection is replaced")
	t.Parallel()
	inEachTopology(t, func(t *testing.T, url string, o redlock.Options) {
		var n nat
		t.Cleanup(func() { n.each(func(p *faultproxy.Proxy) { p.Close() }) })
		o.TTL = 3 * time.Second
		limit := time.Second
		if o.BestEffort {
			limit += 100 * time.Millisecond // the pause after a reconnect to the same server
		}
		tries := 0
		trial.Run(t, func() error {
			tries++
			idle, holder := dialOpen(t, url, n.dial, o), dialOpen(t, url, n.dial, o)
			defer closeLocker(t, idle)
			defer closeLocker(t, holder)
			var held *redlock.Lease
			var dropped time.Time
			var slow error
			// The logins are timed too, because a client allows twice their duration before it replaces a
			// connection. Each slack is therefore half of the time that the client has to spare.
			lost := trial.Timed(600*time.Millisecond, func() error {
				slow = trial.Timed(200*time.Millisecond, func() error {
					_ = mustAcquire(t, idle, fmt.Sprint("before", tries), nil).Release(t.Context()) // only the connections matter
					held = mustAcquire(t, holder, fmt.Sprint("held", tries), nil)
					elapse(200 * time.Millisecond)
					n.each(func(p *faultproxy.Proxy) { p.Abandon(false) })
					dropped = time.Now()
					took, err := inSilenceTicks(func() error {
						_, err := idle.TryAcquire(t.Context(), fmt.Sprint("after", tries), nil)
						return err
					})
					t.Logf("the lock took %v", took)
					if err != nil || took >= limit {
						return fmt.Errorf("TryAcquire returned %v after %v, want a lease within %v", err, took, limit)
					}
					return nil
				})
				await.True(t, patience, "the lease is renewed on a new connection, or lost", func() bool {
					return held.Deadline().After(dropped.Add(o.TTL)) || held.Context().Err() != nil
				})
				return context.Cause(held.Context())
			})
			return errors.Join(slow, lost)
		})
	})
}

// replaceGrace is how long a client keeps a silent connection after its probe on a new one was answered.
const replaceGrace = 50 * time.Millisecond

// The server answers a login meanwhile, so it could be taken for a healthy one behind a dead connection.
func TestAPauseOfWritesCostsNoConnection(t *testing.T) {
	testaid.Nightly(t, "the server has only 50 ms to answer on both connections")
	t.Parallel()
	rs := start(t, 1)
	closeLocker(t, rs.open(nil))
	trial.Run(t, func() error {
		var dials atomic.Int64
		lk := dialOpen(t, rs.URLs()[0], func(ctx context.Context, network, address string) (net.Conn, error) {
			dials.Add(1)
			return new(net.Dialer).DialContext(ctx, network, address)
		}, redlock.Options{TTL: longTTL, NodeTimeout: answerTime})
		defer closeLocker(t, lk)
		held := mustAcquire(t, lk, "x", nil)
		connection := onlyConnection(rs)
		dials.Store(0)
		probedAndKept := func(when string) error {
			if now := connected(rs); dials.Load() != 1 || !slices.Contains(now, connection) {
				return fmt.Errorf("%s: %d dials and the connections %v, want one probe and %s", when, dials.Load(), now, connection)
			}
			return nil
		}

		rs.Text(0, "CLIENT", "PAUSE", fmt.Sprint(endless.Milliseconds()), "WRITE")
		extended := make(chan error, 1)
		// The pause lasts for half a second, and the client gives up after two.
		during := func() error {
			go func() { extended <- held.Extend(t.Context()) }()
			await.True(t, patience, "the client probes the server, or gives up", func() bool { return dials.Load() > 0 || len(extended) > 0 })
			elapse(5 * replaceGrace)
			if len(extended) > 0 {
				return fmt.Errorf("Extend returned %v during the pause, after %d dials", <-extended, dials.Load())
			}
			return probedAndKept("during the pause")
		}()
		if during != nil {
			rs.Text(0, "CLIENT", "UNPAUSE")
			return during
		}
		// The server now answers the probe and the extension, in any order.
		return trial.Timed(replaceGrace, func() error {
			rs.Text(0, "CLIENT", "UNPAUSE")
			if err := <-extended; err != nil {
				return err
			}
			elapse(2 * replaceGrace)
			return probedAndKept("after the pause")
		})
	})
}

const slowHandshake = 1200 * time.Millisecond

// Each call is the first of its Locker, as in the command.
func TestSlowDialsDelayACallButDoNotFailIt(t *testing.T) {
	testaid.Nightly(t, "it waits for several slow dials in a row")
	t.Parallel()
	slow := func(ctx context.Context, network, address string) (net.Conn, error) {
		select {
		case <-time.After(slowHandshake):
		case <-ctx.Done():
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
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
					t.Errorf("%s returned %v, want no error", name, err)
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
	testaid.Nightly(t, "it waits for a cluster and its failover")
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Shards: 1, Replicas: 1, NodeTimeout: calmTimeout})
	master, replica := c.Servers()[0], c.Servers()[1]
	var named atomic.Pointer[redisserver.Server]
	named.Store(master)
	lk := dialOpen(t, "redis+cluster://redis.test", func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, named.Load().Addr())
	}, redlock.Options{BestEffort: true, NodeTimeout: nodeTimeout})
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
// The holder is also farther from the server, so each step of its reconnect takes longer than the rival's.
func TestAHolderReclaimsFirstAfterASilentFailover(t *testing.T) {
	testaid.Nightly(t, "the holder must reclaim within the rival's pause")
	t.Parallel()
	const (
		// holderNeeds is the time until the holder's next ping, and until it gives up waiting for the answer.
		holderNeeds = 750 * time.Millisecond
		// The rival's pause leaves this holder about 250 ms to spare, but a delay of its login counts twice.
		slack = 100 * time.Millisecond
	)
	trial.Run(t, func() error {
		rs := start(t, 2)
		near, far := fixture.Proxy(t, rs.Servers[0].Addr()), fixture.Proxy(t, rs.Servers[0].Addr())
		faultproxy.Network{far}.SetRoundTrip(20 * time.Millisecond)
		o := &redlock.Options{BestEffort: true, NodeTimeout: shortTimeout}
		rival, holder := openBlank(t, []string{near.URL()}, o), openBlank(t, []string{far.URL()}, o)
		caughtUp(t, rival, 0)
		return trial.Timed(slack, func() error {
			mustAcquire(t, holder, "x", nil)
			// A request in flight, such as the announcement of the TTL, would reveal the drop before the ping.
			elapse(100 * time.Millisecond)
			caughtUp(t, holder, 0)
			for _, proxy := range []*faultproxy.Proxy{near, far} {
				proxy.Retarget(rs.Servers[1].Addr())
				proxy.Abandon(false)
			}
			dropped := time.Now()
			_, err := rival.TryAcquire(t.Context(), "x", nil)
			took := time.Since(dropped)
			if err == nil && took < holderNeeds { // a stall cannot make the rival early
				t.Fatalf("the rival got the held lock after only %v", took)
			}
			if !errors.Is(err, redlock.ErrHeld) {
				return fmt.Errorf("the rival's TryAcquire returned %v after %v, want ErrHeld", err, took)
			}
			return nil
		})
	})
}
