package etcd

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"google.golang.org/grpc"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/leftover"
)

// newClient returns a client that lasts as long as the test. It logs nothing, unless config has a logger.
func newClient(t *testing.T, config clientv3.Config) *clientv3.Client {
	if config.Logger == nil {
		config.Logger = zap.NewNop()
	}
	client := must(clientv3.New(config))
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func lockerFrom(t *testing.T, config clientv3.Config) *redlock.Locker {
	return closing(t, must(New(config, &redlock.Options{TTL: longTTL})))
}

// startServerWithUsers starts a server without TLS, and returns the settings of the user app.
func startServerWithUsers(t *testing.T, args ...string) clientv3.Config {
	config := clientv3.Config{Endpoints: startSingleMember(t, args...).Addrs()}
	enableUsers(t, newClient(t, config))
	config.Username, config.Password = "app", "secret"
	return config
}

func TestNewLogsInOnce(t *testing.T) {
	inParallel(t)
	var logins, keepAlives atomic.Int32
	config := startServerWithUsers(t)
	config.DialOptions = []grpc.DialOption{
		before(func(*pb.AuthenticateRequest) { logins.Add(1) }),
		beforeStream(keepAliveMethod, func() error { keepAlives.Add(1); return nil }),
	}
	lk := lockerFrom(t, config)
	holder, w := acquire(t, lk, "job"), enqueue(t, lk, "job")
	await.True(t, testTimeout, "the waiter has sent a keep-alive", func() bool { return keepAlives.Load() > 0 })
	for range 3 {
		wantErr(t, holder.Extend(testContext(t)), nil)
	}
	release(t, holder)
	release(t, w.wins(t))
	if logins.Load() != 1 {
		t.Errorf("%d logins for %d keep-alives", logins.Load(), keepAlives.Load())
	}
}

// A JWT expires although it is in use, unlike etcd's simple token.
func TestNewOutlastsItsLogin(t *testing.T) {
	inParallel(t)
	key := certs.New(t).Issue(t, time.Now().Add(time.Hour), "127.0.0.1").Key
	config := startServerWithUsers(t, "--auth-token=jwt,sign-method=ES256,ttl=3s,priv-key="+key)
	client, lk := newClient(t, config), lockerFrom(t, config)
	holder, w := acquire(t, lk, "job"), enqueue(t, lk, "job")

	later := must(client.Authenticate(testContext(t), "app", "secret")).Token
	anonymous := newClient(t, clientv3.Config{Endpoints: client.Endpoints(), MaxUnaryRetries: 1})
	await.True(t, testTimeout, "a later token has expired", func() bool {
		_, err := anonymous.Get(withToken(testContext(t), later), "redlock/")
		return isAny(err, rpctypes.ErrInvalidAuthToken)
	})
	wantErr(t, holder.Extend(testContext(t)), nil)
	release(t, holder)
	release(t, w.wins(t))
}

func TestNewUsesAToken(t *testing.T) {
	inParallel(t)
	if _, found := reflect.TypeFor[clientv3.Config]().FieldByName("Token"); !found {
		t.Skip("clientv3 accepts a token from 3.7 on")
	}
	config := clientv3.Config{Endpoints: startServerWithUsers(t).Endpoints}
	token := must(newClient(t, config).Authenticate(testContext(t), "app", "secret")).Token
	reflect.ValueOf(&config).Elem().FieldByName("Token").SetString(token)
	release(t, acquire(t, lockerFrom(t, config), "job"))
}

func TestNewLogsNothing(t *testing.T) {
	name := parallelLockName(t)
	core, logged := observer.New(zap.InfoLevel)
	// The last address answers late, so that its probes are cancelled.
	slow := proxyOf(t, shared.Addrs()[0])
	slow.SetDelay(faultproxy.ToServer, 2*leaderLag)
	var abandon atomic.Pointer[context.CancelFunc]
	lk := lockerFrom(t, clientv3.Config{
		Endpoints: append(shared.Addrs(), slow.Addr()), Logger: zap.New(core),
		DialOptions: []grpc.DialOption{grpc.WithChainUnaryInterceptor(
			func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
				if _, is := request.(*pb.LeaseTimeToLiveRequest); is {
					(*abandon.Load())()
					<-ctx.Done()
				}
				return invoke(ctx, method, request, reply, conn, o...)
			})},
	})
	holder, w := acquire(t, lk, name), enqueue(t, lk, name)
	ctx, cancel := context.WithCancel(testContext(t))
	abandon.Store(&cancel)
	_, err := lk.Inspect(ctx, name)
	wantErr(t, err, context.Canceled)
	release(t, holder)
	w.wins(t)
	wantErr(t, leftover.Close(testContext(t), lk), nil)
	for _, entry := range logged.All() {
		t.Errorf("the client logged %q with %v, want nothing", entry.Message, entry.ContextMap())
	}
}

// Programs for clientv3 3.6 often pass WithBlock, so that clientv3.New fails if no member answers.
func TestNewDoesNotWaitForAMemberThatIsDown(t *testing.T) {
	name := parallelLockName(t)
	down := proxyOf(t, shared.Addrs()[0])
	wantErr(t, down.Refuse(true), nil)
	release(t, acquire(t, lockerFrom(t, clientv3.Config{
		Endpoints: append(shared.Addrs(), down.Addr()), DialTimeout: testTimeout,
		//lint:ignore SA1019 clientv3 3.6 still obeys it
		DialOptions: []grpc.DialOption{grpc.WithBlock()},
	}), name))
}

// unixSocketOf returns the path of a socket that leads to addr.
func unixSocketOf(t *testing.T, addr string) string {
	listener := must(net.Listen("unix", filepath.Join(t.TempDir(), "localhost")))
	t.Cleanup(func() { _ = listener.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far := must(net.Dial("tcp", addr))
			go forward(near, far)
			go forward(far, near)
		}
	}()
	return listener.Addr().String()
}

// Each case also checks that a client of clientv3 works with the same settings.
func TestNewConnectsLikeTheClient(t *testing.T) {
	name := parallelLockName(t)
	ca := certs.New(t)
	pair, trust := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1", "localhost"), &tls.Config{RootCAs: ca.Pool(t)}
	plain, secure := shared.Addrs()[0], startSingleMember(t, "--cert-file", pair.Cert, "--key-file", pair.Key).Addrs()[0]
	dialer := grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", strings.TrimPrefix(strings.TrimPrefix(addr, "via-"), "tunnel://localhost/"))
	})
	for _, config := range []clientv3.Config{
		{Endpoints: []string{"http://" + plain}, TLS: trust},
		{Endpoints: []string{"https://" + secure}, TLS: trust},
		{Endpoints: []string{secure}, TLS: &tls.Config{RootCAs: trust.RootCAs, ServerName: "ignored"}},
		{Endpoints: []string{secure}, TLS: trust, DialOptions: []grpc.DialOption{grpc.WithAuthority("localhost")}},
		{Endpoints: []string{"http://via-" + plain}, DialOptions: []grpc.DialOption{dialer}},
		{Endpoints: []string{"tunnel://localhost/" + secure}, TLS: trust, DialOptions: []grpc.DialOption{dialer}},
		{Endpoints: []string{"unix://" + unixSocketOf(t, plain)}},
		{Endpoints: []string{"unix:" + unixSocketOf(t, secure)}, TLS: trust},
		{Endpoints: []string{"unixs://" + unixSocketOf(t, secure)}, TLS: trust},
	} {
		must(newClient(t, config).Get(testContext(t), name))
		if err := lockerFrom(t, config).Ping(testContext(t)); err != nil {
			t.Errorf("Ping at %s returned %v, want no error", config.Endpoints, err)
		}
	}
}

// A real handshake would load the system's roots, which is slow.
func TestSecureSchemesNeedNoSettings(t *testing.T) {
	for _, addr := range []string{"https://host:2379", "unixs://host:2379"} {
		if config := parseEndpoint(addr, nil).tls; config == nil || config.InsecureSkipVerify {
			t.Errorf("%s does not verify the server", addr)
		}
	}
}
