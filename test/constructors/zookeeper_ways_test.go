//go:build linux

package constructors

import (
	"crypto/tls"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
)

func TestWaysIntoZooKeeper(t *testing.T) {
	need.Installed(t, need.ZooKeeper)
	t.Parallel()
	ca := newAuthority(t)
	plainPort, securePort := startZooKeeperWithTLS(t, ca, "none")
	_, mutualPort := startZooKeeperWithTLS(t, ca, "need")
	proxies := fixture.Network(t, plainPort, securePort, mutualPort)
	// On each server, base demands the password, and the default base is open to all.
	plain, secure, mutual := proxies[0].Addr(), proxies[1].Addr(), proxies[2].Addr()

	const denied = "refuses this user or password"
	misnamed := "zks://" + onHost("localhost", secure)
	tryThroughProxies(t, proxies, []way{
		{name: "digest", connect: zookeeperOpen, address: atURL(urlOf("zk", plain) + base)},
		{name: "no digest", connect: zookeeperOpen, address: atURL("zk://" + plain + base), refusal: denied},
		{name: "wrong digest", connect: zookeeperOpen, address: atURL("zk://app:secretly@" + plain + base), refusal: denied},
		{name: "Authenticator", connect: zookeeperOpen, address: atURL("zk://app@" + plain + base), options: optionsWithSecret(nil)},

		{name: "TLS", connect: zookeeperOpen, address: atURL("zks://" + secure), options: optionsWithTLS(ca.trusting)},
		{name: "TLS and digest", connect: zookeeperOpen, address: atURL(urlOf("zks", secure) + base), options: optionsWithTLS(ca.trusting)},
		{name: "no TLS", connect: zookeeperOpen, address: atURL("zk://" + secure), refusal: "write zks://"},
		{name: "TLS at the plain port", connect: zookeeperOpen, address: atURL("zks://" + plain), options: optionsWithTLS(ca.trusting), refusal: "write zk://"},
		{name: "the system's CAs", connect: zookeeperOpen, address: atURL("zks://" + secure), refusal: "unknown authority", examine: doctorSaying("unknown authority")},
		{name: "VerifyConnection", connect: zookeeperOpen, address: atURL("zks://" + secure), options: optionsWithTLS(ca.verifyingItself())},
		{name: "ServerName", connect: zookeeperOpen, address: atURL(misnamed), options: optionsWithTLS(ca.named)},
		{name: "no ServerName", connect: zookeeperOpen, address: atURL(misnamed), options: optionsWithTLS(ca.trusting), refusal: "not localhost"},
		{name: "InsecureSkipVerify", connect: zookeeperOpen, address: atURL(misnamed), options: optionsWithTLS(&tls.Config{InsecureSkipVerify: true})},

		{name: "certificate", connect: zookeeperOpen, address: atURL("zks://" + mutual), options: optionsWithTLS(ca.certified)},
		{name: "certificate and digest", connect: zookeeperOpen, address: atURL(urlOf("zks", mutual) + base), options: optionsWithTLS(ca.certified)},
		{name: "certificate and Authenticator", connect: zookeeperOpen, address: atURL("zks://app@" + mutual + base), options: optionsWithSecret(ca.certified)},
		{name: "no certificate", connect: zookeeperOpen, address: atURL("zks://" + mutual), options: optionsWithTLS(ca.uncertified), refusal: "remote error: tls"},
		{name: "certificate without digest", connect: zookeeperOpen, address: atURL("zks://" + mutual + base), options: optionsWithTLS(ca.certified), refusal: denied},
	})
}

// startZooKeeperWithTLS starts a server with a port for plain text and a port for TLS. clientAuth is its setting for
// client certificates, which applies to the whole server.
func startZooKeeperWithTLS(t *testing.T, ca authority, clientAuth string) (plain, secure string) {
	key, err := os.ReadFile(ca.server.Key)
	fixture.Must(t, err)
	cert, err := os.ReadFile(ca.server.Cert)
	fixture.Must(t, err)
	keyStore := filepath.Join(t.TempDir(), "server.pem")
	fixture.Must(t, os.WriteFile(keyStore, append(key, cert...), 0o600))

	// ZooKeeper cannot choose a free port, so a listener reserves one on 127.0.0.1 for use on another loopback address.
	const host = "127.0.0.2"
	_, port, err := net.SplitHostPort(fixture.Listen(t).Addr().String())
	fixture.Must(t, err)
	server, err := zkserver.Config{Settings: []string{
		"serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory", "secureClientPortAddress=" + host, "secureClientPort=" + port,
		"ssl.keyStore.location=" + keyStore, "ssl.trustStore.location=" + ca.File, "ssl.clientAuth=" + clientAuth,
	}}.Start(bounded(t), 1)
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, server.Stop()) })
	createBase(t, server.Addrs())
	return server.Addrs()[0], net.JoinHostPort(host, port)
}

// doctorSaying returns a way.examine that checks Doctor's verdict on the whole store.
func doctorSaying(verdict string) func(*testing.T, *redlock.Locker, error) {
	return func(t *testing.T, lk *redlock.Locker, _ error) {
		findings, _ := lk.Doctor(bounded(t))
		if err := findings[len(findings)-1].Err; err == nil || !strings.Contains(err.Error(), verdict) {
			t.Errorf("the doctor says %v, want %q", err, verdict)
		}
	}
}
