//go:build linux

package constructors

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

// redisWays is some servers, and the ways into them.
type redisWays struct {
	servers, sentinels []*redisserver.Server
	ways               []way
}

func TestWaysIntoRedis(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	for name, start := range map[string]func(*testing.T, authority) redisWays{
		"plain": waysWithoutTLS, "TLS": waysWithTLS, "mutual TLS": waysWithMutualTLS, "Sentinel": waysIntoSentinel, "Cluster": waysIntoCluster,
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, ca)
			for _, w := range r.ways {
				t.Run(w.name, func(t *testing.T) { w.try(t, r.disconnect) })
			}
		})
	}
}

// disconnect makes the servers close the connections, because sentinels and a Cluster would send a client past a proxy.
func (r redisWays) disconnect(t *testing.T) {
	kill := func(servers []*redisserver.Server) (n int64) {
		for _, s := range servers {
			for _, name := range []string{"default", user} { // replicas have another user
				killed, err := s.Do(bounded(t), "CLIENT", "KILL", "USER", name)
				fixture.Must(t, err)
				n += killed.(int64)
			}
		}
		return n
	}
	kill(r.sentinels)
	if kill(r.servers) == 0 {
		t.Fatal("there is no connection to close")
	}
}

func waysWithoutTLS(t *testing.T, _ authority) redisWays {
	server := fixture.StartServer(t, redisserver.Options{Args: redisUsers()})
	host := server.Addr()
	setting, err := server.Do(bounded(t), "CONFIG", "GET", "unixsocket")
	fixture.Must(t, err)
	socket := fmt.Sprint(setting.([]any)[1])
	initialize(t, setup.Redis, []string{urlOf("redis", host)})
	// A server cannot demand a database, but this namespace grants locks only in the database where it is initialised.
	other := redlock.Options{Namespace: "other"}
	initializeWith(t, setup.Redis, []string{urlOf("redis", host) + "/3"}, other)

	provider := func(context.Context) (string, string, error) { return user, password, nil }
	return redisWays{servers: []*redisserver.Server{server}, ways: []way{
		{name: "password", connect: redisOpen, address: atURL("redis://:" + operatorPassword + "@" + host)},
		{name: "no password", connect: redisOpen, address: atURL("redis://" + host), refusal: "NOAUTH"},
		{name: "user", connect: redisOpen, address: atURL(urlOf("redis", host))},
		{name: "no user", connect: redisOpen, address: atURL("redis://:" + password + "@" + host), refusal: "WRONGPASS"},
		{name: "database", connect: redisOpen, address: atURL(urlOf("redis", host) + "/3"), options: other},
		{name: "no database", connect: redisOpen, address: atURL(urlOf("redis", host)), options: other, refusal: "no redlock data"},
		{name: "parameters", connect: redisOpen, address: atURL("redis://" + host + "?username=app&password=secret&db=3"), options: other},
		{name: "socket", connect: redisOpen, address: atURL(urlOf("unix", socket) + "?db=3"), options: other},
		{name: "socket without a password", connect: redisOpen, address: atURL("unix://" + socket), refusal: "NOAUTH"},
		{name: "Authenticator", connect: redisOpen, address: atURL("redis://app@" + host), options: optionsWithSecret(nil)},

		{name: "go-redis with a user", connect: goredisClients, address: address{Hosts: []string{host}}},
		{name: "go-redis with a provider", connect: goredisWith(redis.Options{Addr: host, CredentialsProviderContext: provider})},
		{name: "go-redis without a password", connect: goredisWith(redis.Options{Addr: host}), refusal: "NOAUTH"},
		{
			name: "go-redis with a socket and a database", options: other,
			connect: goredisWith(redis.Options{Network: "unix", Addr: socket, DB: 3, Password: operatorPassword}),
		},
	}}
}

func waysWithTLS(t *testing.T, ca authority) redisWays {
	server := fixture.StartServer(t, redisserver.Options{TLS: ca.redisFiles(), Args: append(redisUsers(), "--tls-auth-clients", "no")})
	host, misnamed := server.Addr(), onHost("localhost", server.Addr())
	url, misnamedURL := urlOf("rediss", host), urlOf("rediss", misnamed)
	initializeWith(t, setup.Redis, []string{url}, optionsWithTLS(ca.trusting))

	dialer := &tls.Dialer{Config: ca.trusting}
	return redisWays{servers: []*redisserver.Server{server}, ways: []way{
		{name: "own CA", connect: redisOpen, address: atURL(url), options: optionsWithTLS(ca.trusting)},
		{name: "no TLS", connect: redisOpen, address: atURL(urlOf("redis", host)), refusal: host, examine: remedySaying("write rediss://")},
		{name: "another CA", connect: redisOpen, address: atURL(url), options: optionsWithTLS(ca.distrusting), refusal: "unknown authority"},
		{name: "VerifyConnection", connect: redisOpen, address: atURL(url), options: optionsWithTLS(ca.verifyingItself())},
		{name: "ServerName", connect: redisOpen, address: atURL(misnamedURL), options: optionsWithTLS(ca.named)},
		{name: "no ServerName", connect: redisOpen, address: atURL(misnamedURL), options: optionsWithTLS(ca.trusting), refusal: "not localhost"},
		{name: "skip_verify", connect: redisOpen, address: atURL(misnamedURL + "?skip_verify=true")},
		{name: "no skip_verify", connect: redisOpen, address: atURL(misnamedURL), refusal: "failed to verify certificate"},

		{name: "go-redis", connect: goredisClients, address: address{Hosts: []string{host}, TLS: ca.trusting}},
		{name: "go-redis with ServerName", connect: goredisClients, address: address{Hosts: []string{misnamed}, TLS: ca.named}},
		{name: "go-redis with another CA", connect: goredisClients, address: address{Hosts: []string{host}, TLS: ca.distrusting}, refusal: "unknown authority"},
		{name: "go-redis with a Dialer", connect: goredisWith(redis.Options{Addr: host, Username: user, Password: password, Dialer: dialer.DialContext})},
	}}
}

func waysWithMutualTLS(t *testing.T, ca authority) redisWays {
	server := fixture.StartServer(t, redisserver.Options{TLS: ca.redisFiles(), Args: redisUsers()})
	host := server.Addr()
	url, certified := urlOf("rediss", host), optionsWithTLS(ca.certified)
	initializeWith(t, setup.Redis, []string{url}, certified)

	choosing := ca.trusting.Clone()
	choosing.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &ca.certified.Certificates[0], nil }
	return redisWays{servers: []*redisserver.Server{server}, ways: []way{
		{name: "certificate", connect: redisOpen, address: atURL(url), options: certified},
		{name: "GetClientCertificate", connect: redisOpen, address: atURL(url), options: optionsWithTLS(choosing)},
		{name: "no certificate", connect: redisOpen, address: atURL(url), options: optionsWithTLS(ca.trusting), refusal: "requires a client certificate"},
		{name: "no password", connect: redisOpen, address: atURL("rediss://" + host), options: certified, refusal: "NOAUTH"},
		{name: "Authenticator", connect: redisOpen, address: atURL("rediss://app@" + host), options: optionsWithSecret(ca.certified)},
		{name: "go-redis", connect: goredisClients, address: address{Hosts: []string{host}, TLS: ca.certified}},
		{name: "go-redis without a certificate", connect: goredisClients, address: address{Hosts: []string{host}, TLS: ca.uncertified}, refusal: "certificate"},
	}}
}

func waysIntoSentinel(t *testing.T, ca authority) redisWays {
	const watcherPassword = "of-the-watcher"
	group := fixture.StartSentinel(t, redisserver.SentinelOptions{
		TLS: ca.redisFilesWithoutAddress(t), Args: redisUsers(), DownAfter: time.Hour, SentinelPassword: sentinelPassword,
		SentinelArgs: []string{"--user", user, "on", ">" + watcherPassword, "&*", "+@all"},
	}).Sentinel
	hosts := onLocalhost(hostsOf(group.Sentinels()))
	master := urlOf("rediss+sentinel", hosts...) + "/" + redisserver.MasterName
	url, certified := master+"?sentinel_password="+sentinelPassword, optionsWithTLS(ca.certified)
	initializeWith(t, setup.Redis, []string{url}, certified)

	without := func(part string) address { return atURL(strings.Replace(url, part, "", 1)) }
	forGoredis := address{Hosts: hosts, TLS: ca.certifiedAndNamed()}
	return redisWays{servers: group.Servers(), sentinels: group.Sentinels(), ways: []way{
		{name: "sentinel_password", connect: redisOpen, address: atURL(url), options: certified},
		{name: "sentinel_username", connect: redisOpen, address: atURL(master + "?sentinel_username=app&sentinel_password=" + watcherPassword), options: certified},
		{name: "no sentinel_password", connect: redisOpen, address: atURL(master), options: certified, refusal: "NOAUTH", examine: remedySaying("sentinel_password=")},
		{name: "no password", connect: redisOpen, address: without("app:secret@"), options: certified, refusal: "NOAUTH", examine: remedySaying("master's own password")},
		{name: "no certificate", connect: redisOpen, address: atURL(url), options: optionsWithTLS(ca.trusting), refusal: "requires a client certificate"},
		{name: "Authenticator", connect: redisOpen, address: without(":secret"), options: optionsWithSecret(ca.certified)},
		{name: "Options.Dial", connect: redisOpenWithOwnNameserver, address: address{URLs: []string{strings.ReplaceAll(url, "localhost", serverName)}, TLS: ca.certified}},
		{
			name: "the URL of one server", connect: redisOpen, address: atURL("rediss://:" + sentinelPassword + "@" + hosts[0]), options: certified,
			refusal: "so write rediss+sentinel://localhost:", examine: wantWrongMode,
		},
		{name: "goredis.NewFailover", connect: goredisNewFailover, address: forGoredis},
	}}
}

func waysIntoCluster(t *testing.T, ca authority) redisWays {
	masters := fixture.StartCluster(t, redisserver.ClusterOptions{TLS: ca.redisFilesWithoutAddress(t), Args: redisUsers(), NodeTimeout: time.Minute}).Cluster.Servers()
	seed := onHost("localhost", masters[0].Addr())
	url, certified := urlOf("rediss+cluster", seed), optionsWithTLS(ca.certified)
	initializeWith(t, setup.Redis, []string{url}, certified)

	return redisWays{servers: masters, ways: []way{
		{name: "user", connect: redisOpen, address: atURL(url), options: certified},
		{name: "no password", connect: redisOpen, address: atURL("rediss+cluster://" + seed), options: certified, refusal: "NOAUTH"},
		{name: "no certificate", connect: redisOpen, address: atURL(url), options: optionsWithTLS(ca.trusting), refusal: "requires a client certificate"},
		{name: "Authenticator", connect: redisOpen, address: atURL("rediss+cluster://app@" + seed), options: optionsWithSecret(ca.certified)},
		{
			name: "Options.Dial to every master", connect: redisOpenWithOwnNameserver,
			address: address{URLs: []string{urlOf("rediss+cluster", onHost(serverName, seed))}, TLS: ca.certified},
			options: redlock.Options{Namespace: "unanimous", BestEffort: true, Quorum: len(masters)},
		},
		{
			name: "an address that the certificate lacks", connect: redisOpen, address: atURL(urlOf("rediss+cluster", masters[0].Addr())), options: certified,
			refusal: "cannot validate certificate for 127.0.0.1", examine: wantNoWorkingNode,
		},
		{name: "go-redis", connect: goredisClusterClient, address: address{Hosts: []string{seed}, TLS: ca.certifiedAndNamed()}},
	}}
}

func (ca authority) redisFiles() *redisserver.TLS {
	return &redisserver.TLS{Cert: ca.server.Cert, Key: ca.server.Key, CA: ca.File}
}

// redisFilesWithoutAddress has a certificate for names only. Sentinels and a Cluster give a client IP addresses, so the
// client must verify those servers against the name in its URL.
func (ca authority) redisFilesWithoutAddress(t *testing.T) *redisserver.TLS {
	pair := ca.Issue(t, time.Now().Add(time.Hour), "localhost", serverName)
	return &redisserver.TLS{Cert: pair.Cert, Key: pair.Key, CA: ca.File}
}

// certifiedAndNamed is what go-redis needs for such a certificate.
func (ca authority) certifiedAndNamed() *tls.Config {
	config := ca.certified.Clone()
	config.ServerName = serverName
	return config
}

func onLocalhost(addrs []string) (hosts []string) {
	for _, addr := range addrs {
		hosts = append(hosts, onHost("localhost", addr))
	}
	return hosts
}

// redisOpenWithOwnNameserver reaches serverName through Options.Dial.
func redisOpenWithOwnNameserver(ctx context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) {
		dialling := *o
		dialling.TLS = a.TLS
		dialling.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, strings.Replace(addr, serverName, "127.0.0.1", 1))
		}
		return redlock.Open(ctx, a.URLs, &dialling)
	}}, nil
}

// goredisWith returns a constructor whose client has these options, and which needs no address.
func goredisWith(o redis.Options) func(context.Context, address) (connection, error) {
	return func(context.Context, address) (connection, error) { return goredisNew(redis.NewClient(&o)), nil }
}

// remedySaying returns a way.examine that checks the advice for the first node.
func remedySaying(advice string) func(*testing.T, *redlock.Locker, error) {
	return func(t *testing.T, lk *redlock.Locker, _ error) {
		var known interface{ Remedy() string }
		if err := lk.Nodes(bounded(t))[0].Err; !errors.As(err, &known) || !strings.Contains(known.Remedy(), advice) {
			t.Errorf("got error %v, want one whose remedy has %q", err, advice)
		}
	}
}

func wantWrongMode(t *testing.T, _ *redlock.Locker, err error) {
	if unfit, is := errors.AsType[*redlock.UnfitError](err); !is || unfit.Reason != backend.UnfitMode {
		t.Errorf("got error %v, want a wrong mode", err)
	}
}

func wantNoWorkingNode(t *testing.T, lk *redlock.Locker, _ error) {
	if states := lk.Nodes(bounded(t)); slices.ContainsFunc(states, func(s redlock.NodeState) bool { return s.Err == nil }) {
		t.Errorf("a node works: %+v", states)
	}
}
