package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/contrib/goredis"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fault"
	"example.com/redlock/test/internal/fixture"
)

// dialFunc is the type of Options.Dial.
type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// dialOpen returns a client of one URL that connects through dial.
func dialOpen(t *testing.T, url string, dial dialFunc, o redlock.Options) *redlock.Locker {
	t.Helper()
	o.Dial = dial
	if o.Logger == nil {
		o.Logger = quiet
	}
	lk, err := redlock.Open(t.Context(), []string{url}, &o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeLocker(t, lk) })
	return lk
}

func TestDialAndCredentialsServeEachConnection(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	var password atomic.Value
	rotate := func(to string) {
		password.Store(to)
		rs.Text(0, "ACL", "SETUSER", "u", "on", "resetpass", ">"+to, "~*", "&*", "+@all")
	}
	rotate("first")
	var dials atomic.Int64
	secret := redlock.NewAuthenticator(func(context.Context) (redlock.Credentials, error) {
		return redlock.Credentials{User: "u", Password: password.Load().(string)}, nil
	})
	lk := dialOpen(t, "redis://u:outdated@"+rs.Servers[0].Addr(), func(ctx context.Context, network, address string) (net.Conn, error) {
		dials.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}, redlock.Options{NodeTimeout: nodeTimeout, Authenticator: secret})
	declare(t, lk)
	held := mustAcquire(t, lk, "x", nil)
	w := enqueue(t, lk, "x", redlock.AcquireOptions{})
	rs.dialListens(0, true)

	rotate("second")
	before := dials.Load()
	if rs.sum(t, "CLIENT", "KILL", "USER", "u") < 2 {
		t.Error("the user has no connection for commands and one for wakes")
	}
	rs.dialListens(0, true)
	awaitRecovery(t, lk)
	release(t, held)
	release(t, w.want(t))
	closeLocker(t, lk)
	if dials.Load() < before+2 {
		t.Errorf("%d dials, %d of them before the change, want at least two after it", dials.Load(), before)
	}
}

// dialListens waits until a client listens for wakes on node i, or none does.
func (rs *redisServers) dialListens(i int, want bool) {
	rs.T.Helper()
	await.True(rs.T, patience, fmt.Sprintf("node %d has a subscriber: %v", i+1, want), func() bool {
		channels, err := rs.Do(i, "PUBSUB", "CHANNELS", "redlock:wake:*").AsStrSlice()
		return err == nil && len(channels) > 0 == want
	})
}

// The text of the error is like that of a server which refuses a user.
func TestAnErrorOfDialOrCredentialsIsAnOutage(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	rs.open(nil)
	failure := errors.New("PERMISSION_DENIED by the token service")
	var failing atomic.Bool
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if failing.Load() {
			return nil, failure
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	secret := redlock.NewAuthenticator(func(context.Context) (redlock.Credentials, error) {
		if failing.Load() {
			return redlock.Credentials{}, failure
		}
		return redlock.Credentials{User: "default", Password: "any"}, nil
	})
	for name, source := range map[string]redlock.Options{
		"Dial":        {Dial: dial},
		"Credentials": {Authenticator: secret},
	} {
		t.Run(name, func(t *testing.T) {
			failing.Store(true)
			o := redlock.Options{NodeTimeout: nodeTimeout, ConnectWait: 200 * time.Millisecond, Authenticator: source.Authenticator}
			lk := dialOpen(t, rs.URLs()[0], source.Dial, o)
			_, err := lk.Acquire(t.Context(), "x", nil)
			wantErrors(t, err, []error{redlock.ErrNoQuorum}, redlock.ErrUnfit)
			if !errors.Is(votes(t, err)[0].Err, failure) {
				t.Errorf("the caller is not told the cause: %v", err)
			}
			failing.Store(false)
			awaitRecovery(t, lk)
		})
	}
}

// A server quotes the arguments of a command that it does not know.
func TestALoginThatIsUnknownShowsNoPassword(t *testing.T) {
	t.Parallel()
	rs := start(t, 1, "--rename-command", "AUTH", "")
	lk := openBlank(t, []string{"redis://:s3cret@" + rs.Servers[0].Addr()}, &redlock.Options{NodeTimeout: nodeTimeout})
	_, err := lk.Acquire(t.Context(), "x", nil)
	if text := fmt.Sprint(err); !strings.Contains(text, "unknown command 'AUTH'") || strings.Contains(text, "s3cret") {
		t.Errorf("got %s", text)
	}
}

// The dial runs on a goroutine of the Locker, where the application could not recover from a panic.
func TestADialerThatReturnsNothingIsAnOutage(t *testing.T) {
	t.Parallel()
	nothing := func(context.Context, string, string) (net.Conn, error) { return nil, nil }
	client := redis.NewClient(&redis.Options{Addr: "redis.invalid:6379", Dialer: nothing, TLSConfig: &tls.Config{}})
	defer client.Close()
	adapted, err := goredis.New(&redlock.Options{Logger: quiet}, client)
	fixture.Must(t, err)
	defer closeLocker(t, adapted)
	for _, lk := range []*redlock.Locker{dialOpen(t, "redis.invalid", nothing, redlock.Options{}), adapted} {
		if err := lk.Ping(t.Context()); !errors.Is(err, redlock.ErrNoQuorum) || !strings.Contains(err.Error(), "no connection") {
			t.Errorf("Ping returned %v, want an ErrNoQuorum that blames the dialer", err)
		}
	}
}

func TestReconfigureDialsNewAndOldServers(t *testing.T) {
	t.Parallel()
	rs := start(t, 2)
	behind := map[string]string{"old.invalid:6379": rs.Servers[0].Addr(), "new.invalid:6379": rs.Servers[1].Addr()}
	o := redlock.Options{NodeTimeout: nodeTimeout, Logger: quiet, Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, behind[address])
	}}
	lk := dialOpen(t, "old.invalid", o.Dial, o)
	declare(t, lk)
	_, err := redlock.Reconfigure(t.Context(), []string{"new.invalid"}, &o, []string{"old.invalid"})
	fixture.Must(t, err)
	_, err = lk.TryAcquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrMismatch})
}

// Such a node skips checks on which the checked mode depends.
func TestACheckedLockerRefusesANodeOpenedForBestEffort(t *testing.T) {
	t.Parallel()
	node, err := fixture.OpenNode(start(t, 1).URLs()[0], &redisnode.Options{BestEffort: true})
	fixture.Must(t, err)
	lk, err := hidden.OpenNodes([]quorum.Node{node}, &redlock.Options{Logger: quiet})
	fixture.Must(t, err)
	defer closeLocker(t, lk)
	_, err = lk.Acquire(t.Context(), "x", nil)
	wantErrors(t, err, []error{redlock.ErrUnfit})
}

// failoverAddress is a client of a hosted service, which moves its one address to the new master.
type failoverAddress struct {
	*redisServers // the first master, and its replica
	lk            *redlock.Locker
	events        eventLog
	master        atomic.Int64
}

// atAFailoverAddress runs a test with a checked client, and with a best-effort client.
func atAFailoverAddress(t *testing.T, test func(*testing.T, *failoverAddress)) {
	for name, bestEffort := range map[string]bool{"checked": false, "best effort": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := &failoverAddress{redisServers: start(t, 2, "--repl-diskless-sync-delay", "0")}
			follow(a.redisServers, 1, a.Servers[0].Addr())
			o := *shortOptions()
			o.BestEffort, o.NodeTimeout, o.Observer = bestEffort, nodeTimeoutFor(o.MaxTTL), a.events.observe
			a.lk = dialOpen(t, a.URLs()[0], a.dial, o)
			if !bestEffort {
				declare(t, a.lk)
			}
			warmUp(t, a.lk)
			await.True(t, patience, "the replica has the counters", func() bool { return a.sum(t, "EXISTS", counters) == 2 })
			test(t, a)
			if !bestEffort {
				a.events.await(t, redlock.EventNodeQuarantined, "", 0)
			}
		})
	}
}

func (a *failoverAddress) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, a.Servers[a.master.Load()].Addr())
}

// move leaves the old master its connections.
func (a *failoverAddress) move() {
	a.Inject(fault.Promote, 1)
	a.master.Store(1)
	a.Inject(fault.Demote(a.Servers[1].Addr()), 0)
}

func TestAFailoverAddressIsFollowedByAWaiter(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, with leases of two seconds")
	t.Parallel()
	atAFailoverAddress(t, func(t *testing.T, a *failoverAddress) {
		held := mustAcquire(t, a.lk, "x", nil)
		w := enqueue(t, a.lk, "x", redlock.AcquireOptions{})
		a.dialListens(0, true)
		a.move()
		a.dialListens(0, false)
		_ = held.Release(t.Context()) // the failover may have ended it
		next := w.want(t)
		if next.Token() <= held.Token() || a.held(1, "x") == "" {
			t.Errorf("token %d after %d, or not of the new master", next.Token(), held.Token())
		}
		enqueue(t, a.lk, "x", redlock.AcquireOptions{})
		a.dialListens(1, true)
	})
}

// A hello writes nothing, so no READONLY tells it of the move. After an idle period it comes first.
func TestAFailoverAddressIsFollowedByAHello(t *testing.T) {
	t.Parallel()
	atAFailoverAddress(t, func(t *testing.T, a *failoverAddress) {
		a.move()
		wantErrors(t, a.lk.Nodes(t.Context())[0].Err, nil, redlock.ErrUnfit)
		warmUp(t, a.lk)
	})
}
