package integration

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
)

const (
	// movingTTL is a max TTL with which clients check their address every addressInterval.
	movingTTL       = 3 * time.Second
	addressInterval = time.Second
)

// movingAddress is an address that leads to the first of two running servers, until move is called.
type movingAddress struct {
	*redisServers
	proxy   *faultproxy.Proxy
	options redlock.Options
}

func startMovingAddress(t *testing.T, bestEffort bool) *movingAddress {
	rs := start(t, 2)
	return &movingAddress{rs, fixture.Proxy(t, rs.Servers[0].Addr()), redlock.Options{MaxTTL: movingTTL, TTL: movingTTL, BestEffort: bestEffort}}
}

// move sends new connections to the second server, and leaves the open ones alone.
func (a *movingAddress) move() { a.proxy.Retarget(a.Servers[1].Addr()) }

func (a *movingAddress) client() *redlock.Locker {
	return open(a.T, []string{a.proxy.URL()}, &a.options)
}

// clientOf returns a client that connects to one server directly.
func (a *movingAddress) clientOf(i int) *redlock.Locker {
	return open(a.T, []string{a.Servers[i].URL()}, &a.options)
}

func inEitherMode(t *testing.T, test func(t *testing.T, a *movingAddress)) {
	t.Parallel()
	for name, bestEffort := range map[string]bool{"checked": false, "best effort": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startMovingAddress(t, bestEffort))
		})
	}
}

func TestAHolderStopsBeforeARivalStartsOnAPromotedServer(t *testing.T) {
	t.Parallel()
	a := startMovingAddress(t, false)
	lk := a.client()
	host, port, _ := net.SplitHostPort(a.Servers[0].Addr())
	a.Text(0, "CONFIG", "SET", "repl-diskless-sync-delay", "0")
	a.Text(1, "REPLICAOF", host, port)
	held := mustAcquire(t, lk, "x", nil)
	a.awaitLease("x", 1)
	a.Text(1, "REPLICAOF", "NO", "ONE")
	a.move()
	mustAcquire(t, openBlank(t, []string{a.proxy.URL()}, &a.options), "x", nil)
	if held.Context().Err() == nil {
		t.Error("the first lease is still held when the rival starts, want it ended")
	}
}

func TestAHolderDoesNotReclaimBesideARunningServer(t *testing.T) {
	inEitherMode(t, func(t *testing.T, a *movingAddress) {
		held := mustAcquire(t, a.client(), "x", nil)
		a.move()
		await.True(t, patience, "the lease has ended", func() bool {
			if a.held(1, "x") != "" {
				t.Fatal("the lease is stored on the new server, want it to end")
			}
			return held.Context().Err() != nil
		})
	})
}

func TestAWaiterFollowsItsAddress(t *testing.T) {
	inEitherMode(t, func(t *testing.T, a *movingAddress) {
		a.clientOf(1)
		mustAcquire(t, a.clientOf(0), "x", nil)
		lk := a.client()
		waited := make(chan error, 1)
		go func() {
			_, err := lk.Acquire(t.Context(), "x", &redlock.AcquireOptions{Wait: patience})
			waited <- err
		}()
		subscribed := func() bool { return strings.Contains(a.Text(0, "CLIENT", "LIST"), " sub=1 ") }
		await.True(t, patience, "the waiter is in the queue of the old server", func() bool {
			s, err := lk.Inspect(t.Context(), "x")
			return err == nil && s.Waiting > 0 && subscribed()
		})
		a.move()
		fixture.Must(t, <-waited)
		if a.held(1, "x") == "" || subscribed() {
			t.Errorf("lease on the new server %q, subscribed at the old one %v, want a lease and no subscription", a.held(1, "x"), subscribed())
		}
	})
}

func TestAnIdleClientChecksItsAddressOnlyBeforeItsNextLock(t *testing.T) {
	testaid.Nightly(t, "it counts connections, and a slow answer causes more")
	inEitherMode(t, func(t *testing.T, a *movingAddress) {
		a.clientOf(1)
		lk := a.client()
		warmUp(t, lk)
		elapse(addressInterval / 2) // a check may have begun with that lock
		before := a.proxy.Stats().Accepted
		a.move()
		elapse(2 * addressInterval)
		if dials := a.proxy.Stats().Accepted - before; dials != 0 {
			t.Errorf("an idle client made %d connections, want none", dials)
		}
		mustAcquire(t, lk, "x", nil)
		if onOld, onNew := a.held(0, "x"), a.held(1, "x"); onOld != "" || onNew == "" {
			t.Errorf("the old server has %q and the new one %q, want the lease only on the new one", onOld, onNew)
		}
	})
}

func TestFailedChecksOfTheAddressStopNoWork(t *testing.T) {
	testaid.Nightly(t, "a lease of three seconds must outlast several checks of the address")
	t.Parallel()
	for name, fail := range map[string]func(a *movingAddress){
		"refused":          func(a *movingAddress) { fixture.Must(a.T, a.proxy.Refuse(true)) },
		"silent":           func(a *movingAddress) { a.proxy.Retarget(fixture.Deaf(a.T)) },
		"full server":      func(a *movingAddress) { a.Text(0, "CONFIG", "SET", "maxclients", "1") },
		"rotated password": func(a *movingAddress) { a.Text(0, "ACL", "SETUSER", "app", "resetpass", ">next") },
	} {
		t.Run(name, func(t *testing.T) {
			inEitherMode(t, func(t *testing.T, a *movingAddress) {
				a.Text(0, "ACL", "SETUSER", "app", "on", ">first", "~*", "&*", "+@all")
				urls := []string{"redis://app:first@" + a.proxy.Addr()}
				holder, idle := open(t, urls, &a.options), open(t, urls, &a.options)
				held := mustAcquire(t, holder, "x", nil)
				warmUp(t, idle)
				fail(a)
				elapse(movingTTL + addressInterval)
				warmUp(t, idle)
				fixture.Must(t, held.Context().Err())
				release(t, held)
			})
		})
	}
}

// An Authenticator's back-off repeats a refusal without connecting, and at first reports it as pending.
func TestARefusedAuthenticatorLeavesOnlyAfterAMove(t *testing.T) {
	testaid.Nightly(t, "a lease of three seconds must outlast several checks of the address")
	t.Parallel()
	hold := func(t *testing.T, connectWait time.Duration) (*movingAddress, *redlock.Lease) {
		t.Parallel()
		a := startMovingAddress(t, false)
		a.Text(0, "ACL", "SETUSER", "app", "on", ">first", "~*", "&*", "+@all")
		a.options.ConnectWait = connectWait
		a.options.Authenticator = redlock.NewAuthenticator(func(context.Context) (redlock.Credentials, error) {
			return redlock.Credentials{User: "app", Password: "first"}, nil
		})
		return a, mustAcquire(t, a.client(), "x", nil)
	}
	t.Run("rotated password", func(t *testing.T) {
		a, held := hold(t, 2*time.Second) // a refusal is pending for only a second
		a.Text(0, "ACL", "SETUSER", "app", "resetpass", ">next")
		elapse(3 * movingTTL)
		fixture.Must(t, context.Cause(held.Context()))
		release(t, held)
	})
	t.Run("moved address", func(t *testing.T) {
		a, held := hold(t, 2*patience) // a refusal is pending until the test has ended
		a.move()
		await.True(t, patience, "the lease has ended", func() bool { return held.Context().Err() != nil })
	})
}

// Clients that can use the new server would otherwise hold the lock beside this one for good.
func TestAHolderLeavesForAServerThatTurnsItAway(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		login   string
		setting []string
	}{
		"another password": {login: "app:first@"},
		"a first password": {setting: []string{"CONFIG", "SET", "requirepass", "secret"}},
		"full server":      {setting: []string{"CONFIG", "SET", "maxclients", "1"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := startMovingAddress(t, false)
			a.Text(0, "ACL", "SETUSER", "app", "on", ">first", "~*", "&*", "+@all")
			if c.setting != nil {
				a.Text(1, c.setting...)
			}
			lk := open(t, []string{"redis://" + c.login + a.proxy.Addr()}, &a.options)
			held := mustAcquire(t, lk, "x", nil)
			a.move()
			await.True(t, patience, "the lease has ended", func() bool { return held.Context().Err() != nil })

			a.proxy.Retarget(a.Servers[0].Addr())
			await.True(t, patience, "locks work again after the move is undone", func() bool {
				_, err := lk.TryAcquire(t.Context(), "y", nil)
				return err == nil
			})
		})
	}
}

func TestAHolderNoticesASecondMasterBehindItsAddress(t *testing.T) {
	testaid.Nightly(t, "a lease of three seconds must outlast several checks of the address")
	inEitherMode(t, func(t *testing.T, a *movingAddress) {
		var both atomic.Bool
		var dials atomic.Int64
		lk := open(t, []string{balance(t, func() string {
			if both.Load() {
				return a.Servers[dials.Add(1)%2].Addr()
			}
			return a.Servers[0].Addr()
		})}, &a.options)
		held := mustAcquire(t, lk, "x", nil)
		both.Store(true)
		if a.options.BestEffort { // it accepts such an address, and must not go back and forth
			await.True(t, patience, "the holder has checked twice", func() bool { return dials.Load() >= 4 })
			fixture.Must(t, held.Extend(t.Context()))
			return
		}
		awaitEnd(t, held)
		await.True(t, patience, "the node is refused", func() bool { return leadsToSeveral(lk.Nodes(t.Context())[0].Err) })
	})
}

// greeter says hello to a node as a client in the mode of a does.
type greeter struct {
	t     *testing.T
	node  *redisnode.Node
	hello protocol.Hello
}

func (a *movingAddress) greeter(t *testing.T, url string) greeter {
	n, err := fixture.OpenNode(url, &redisnode.Options{BestEffort: a.options.BestEffort})
	fixture.Must(t, err)
	t.Cleanup(func() { n.Close() })
	return greeter{t, n, protocol.Hello{Keys: protocol.Keyspace{Namespace: "redlock"}, Intent: protocol.IntentReadOnly, BestEffort: a.options.BestEffort}}
}

// displacedAt says hello until the server with the given run_id answers, and returns HelloReply.Displaced.
func (g greeter) displacedAt(runID string) (displaced bool) {
	g.t.Helper()
	await.True(g.t, patience, "the expected server answers a hello", func() bool {
		_, checkErr := g.node.CheckAddress(g.t.Context())
		r, err := g.node.Hello(g.t.Context(), g.hello)
		displaced = r.Displaced
		return errors.Join(checkErr, err) == nil && r.RunID+r.ServerID == runID
	})
	return displaced
}

func (rs *redisServers) runID(i int) string {
	_, rest, _ := strings.Cut(rs.Text(i, "INFO", "server"), "\nrun_id:")
	id, _, _ := strings.Cut(rest, "\r")
	return id
}

func TestAMoveIsToldFromARestart(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change              func(a *movingAddress)
		checked, bestEffort bool
	}{
		"the old server answers": {func(*movingAddress) {}, true, true},
		"it is silent":           {func(a *movingAddress) { a.proxy.Abandon(false) }, true, false},
		"its host has rebooted":  {func(a *movingAddress) { a.proxy.Abandon(true) }, false, false},
		"it has ended":           {func(a *movingAddress) { a.Kill(0) }, false, false},
		"it is a replica":        {func(a *movingAddress) { a.Text(0, "REPLICAOF", "127.0.0.1", portOf(a.Servers[1].Addr())) }, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			inEitherMode(t, func(t *testing.T, a *movingAddress) {
				want := c.checked
				if a.options.BestEffort {
					want = c.bestEffort
				}
				g := a.greeter(t, a.proxy.URL())
				g.displacedAt(a.runID(0))
				c.change(a)
				a.move()
				if got := g.displacedAt(a.runID(1)); got != want {
					t.Errorf("displaced = %v, want %v", got, want)
				}
				a.Kill(1)
				a.Restart(1)
				if got := g.displacedAt(a.runID(1)); got != want {
					t.Errorf("after a restart of the new server: displaced = %v, want it to stay %v", got, want)
				}
			})
		})
	}
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// The connection is closed as by a restart, so only the previous IP address shows whether the old server runs.
func TestTheOldIPAddressIsAsked(t *testing.T) {
	var addr atomic.Value
	fixture.ServeNames(t, func(string) netip.Addr { return addr.Load().(netip.Addr) })
	for _, stillRuns := range []bool{true, false} {
		a := startMovingAddress(t, false)
		addr.Store(netip.MustParseAddr("127.0.0.1"))
		g := a.greeter(t, "redis://node.test:"+portOf(a.proxy.Addr()))
		g.displacedAt(a.runID(0))

		other := listenAtAnotherAddress(t, portOf(a.proxy.Addr()))
		fixture.Forward(t, other, a.Servers[1].Addr)
		addr.Store(netip.MustParseAddrPort(other.Addr().String()).Addr())
		if !stillRuns {
			a.move() // like a balancer with two addresses, behind which the server has restarted
		}
		a.proxy.Cut()
		if got := g.displacedAt(a.runID(1)); got != stillRuns {
			t.Errorf("the old IP address leads to the old server: %v; displaced = %v, want the same", stillRuns, got)
		}
	}
}

func TestBestEffortFollowsItsAddressToAnotherProxy(t *testing.T) {
	testaid.Nightly(t, "a lease of three seconds must outlast several checks of the address")
	t.Parallel()
	a := startMovingAddress(t, true)
	proxyOf := func(i int) string {
		return strings.TrimPrefix(fixture.StartTwemproxy(t, nil, a.Servers[i].Addr()), "redis://")
	}
	a.proxy.Retarget(proxyOf(0))
	held := mustAcquire(t, a.client(), "x", nil)

	a.proxy.Retarget(proxyOf(0))
	elapse(2 * addressInterval)
	if err := held.Extend(t.Context()); err != nil {
		t.Fatalf("with another proxy before the same server: got %v, want the lease to last", err)
	}
	a.proxy.Retarget(proxyOf(1))
	awaitEnd(t, held)
}
