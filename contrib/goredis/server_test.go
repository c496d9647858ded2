package goredis

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/need"
)

func TestConformance(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	server := redisserver.StartN(t, 1, "--requirepass", "secret")[0]
	client := own(t, redis.NewClient(&redis.Options{Addr: server.Addr(), Password: "secret", DB: 2}))
	declared(t, closing(t, must(New(checked(), client))))
	backendtest.Run(t, backendtest.Harness{
		Open: func(*testing.T) engine.Backend {
			nodes := must(must(ofServer(client.Options())).open(false))
			return must(quorum.New([]quorum.Node{nodes[0]}, &quorum.Config{NodeTimeout: generous}))
		},
		Entries: func(t *testing.T, name string) int {
			return int(must(client.Exists(bounded(t), key(name), key(name)+":queue", key(name)+":shared").Result()))
		},
		EndSessions: func(t *testing.T, name string) {
			must(client.Del(bounded(t), key(name), key(name)+":trace", key(name)+":queue", key(name)+":writers").Result())
		},
		Plant: func(t *testing.T, name string) func() {
			must(client.Set(bounded(t), key(name), "foreign", 0).Result())
			return func() {
				if client.GetDel(bounded(t), key(name)).Val() != "foreign" {
					t.Error("the foreign value was changed")
				}
			}
		},
	})
}

func key(name string) string { return "redlock:{" + name + "}" }

// The nodes refuse a client whose names for them differ from those that were declared.
func TestSeveralClientsShareLocksWithTheirURLs(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	servers := redisserver.StartN(t, 3)
	_, port, _ := net.SplitHostPort(servers[1].Addr())
	socket := must(servers[2].Do(bounded(t), "CONFIG", "GET", "unixsocket")).([]any)[1].(string)
	byURL := declared(t, lockerAt(t, nil, servers[0].URL()+"?db=3", "localhost:"+port, "unix://"+socket+"?db=1"))
	lk := closing(t, must(New(checked(),
		own(t, redis.NewClient(&redis.Options{Addr: servers[0].Addr(), DB: 3})),
		own(t, redis.NewClient(&redis.Options{Addr: ":" + port, Username: "default"})),
		own(t, redis.NewClient(&redis.Options{Addr: socket, DB: 1})),
	)))
	await.True(t, patience, "all nodes accept the Locker", func() bool {
		return !slices.ContainsFunc(lk.Nodes(bounded(t)), func(s redlock.NodeState) bool { return s.Err != nil })
	})
	wantShared(t, lk, byURL)
}

func TestTheClientIsNeitherUsedNorClosed(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	client := own(t, redis.NewClient(&redis.Options{Addr: redisserver.StartN(t, 1)[0].Addr()}))
	lk := must(New(bestEffort(), client))
	wantErr(t, take(t, lk).Release(bounded(t)), nil)
	wantErr(t, lk.Close(bounded(t)), nil)
	if stats := client.PoolStats(); stats.Hits+stats.Misses+stats.TotalConns != 0 {
		t.Errorf("the pool was used: %+v", stats)
	}
	wantErr(t, client.Ping(bounded(t)).Err(), nil)

	lk = closing(t, must(New(bestEffort(), client)))
	wantErr(t, client.Close(), nil)
	take(t, lk)
}

func TestBestEffortLocksOnPlainMiniredis(t *testing.T) {
	t.Parallel()
	client := &redis.Options{Addr: miniredis.RunT(t).Addr()}
	wantShared(t, lockerOf(t, bestEffort(), client), lockerOf(t, bestEffort(), client))
}

func TestTLSIsThatOfTheClient(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	files, config := secrets(t)
	server := redisserver.StartWith(t, redisserver.Options{TLS: files})
	byURL := declared(t, lockerAt(t, config, server.URL()))
	wantShared(t, byURL, lockerOf(t, checked(), &redis.Options{Addr: server.Addr(), TLSConfig: config}))

	// Only this dialer knows where the server is, and that it speaks TLS.
	tunnel := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != "Tunnel" {
			t.Errorf("the dialer got the address %q", address)
		}
		return (&tls.Dialer{Config: config}).DialContext(ctx, network, server.Addr())
	}
	wantShared(t, byURL, lockerOf(t, checked(), &redis.Options{Addr: "Tunnel", Dialer: tunnel}))

	distrust := &tls.Config{RootCAs: x509.NewCertPool()}
	wantFailure(t, lockerOf(t, checked(), &redis.Options{Addr: server.Addr(), TLSConfig: distrust}), "unknown authority")
}

func TestDoctorNoticesInsecureSkipVerify(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	files, verifying := secrets(t)
	server := redisserver.StartWith(t, redisserver.Options{TLS: files})
	for _, config := range []*tls.Config{verifying, {InsecureSkipVerify: true, Certificates: verifying.Certificates}} {
		lk := lockerOf(t, bestEffort(), &redis.Options{Addr: server.Addr(), TLSConfig: config})
		take(t, lk)
		findings := must(lk.Doctor(bounded(t)))
		hinted := slices.ContainsFunc(findings, func(f redlock.Finding) bool { return f.Check == "tls" && f.Severity == redlock.SeverityHint })
		if hinted != config.InsecureSkipVerify {
			t.Errorf("InsecureSkipVerify is %t, and Doctor finds %+v", config.InsecureSkipVerify, findings)
		}
	}
}

func TestADialerThatDropsTLSGetsNoPassword(t *testing.T) {
	t.Parallel()
	server := miniredis.RunT(t)
	client := &redis.Options{Addr: server.Addr(), Password: "secret", TLSConfig: &tls.Config{}, Dialer: new(net.Dialer).DialContext}
	wantFailure(t, lockerOf(t, checked(), client), "does not use TLS")
	if n := server.CommandCount(); n != 0 {
		t.Errorf("the server got %d commands", n)
	}
}

func TestADialerThatIgnoresItsContextIsLeftBehind(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	ours, theirs := net.Pipe()
	late := make(chan struct{})
	deafDialer := dialer(func(context.Context, string, string) (net.Conn, error) {
		cancel()
		<-late
		return ours, nil
	})
	_, err := deafDialer.checked(false)(ctx, "tcp", "")
	wantErr(t, err, context.Canceled)
	close(late)
	_, err = theirs.Read(make([]byte, 1))
	if err == nil {
		t.Error("the late connection is open")
	}
}

// wantFailure checks that the first node gives this reason. A busy machine may use up the second that a
// login has, and that timeout is no answer yet.
func wantFailure(t *testing.T, lk *redlock.Locker, says string) {
	t.Helper()
	var text string
	await.True(t, patience, "the node fails without a timeout", func() bool {
		text = fmt.Sprint(lk.Nodes(bounded(t))[0].Err)
		return !timedOut.MatchString(text)
	})
	if !strings.Contains(text, says) {
		t.Errorf("the node says %s, want %q", text, says)
	}
}

var timedOut = regexp.MustCompile(`in time|i/o timeout|deadline exceeded`)
