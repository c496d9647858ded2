//go:build linux

package constructors

import (
	"context"
	"crypto/tls"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/test/internal/fixture"
)

func TestWaysIntoEtcd(t *testing.T) {
	need.Installed(t, need.Etcd)
	t.Parallel()
	ca := newAuthority(t)
	start := func(args ...string) string {
		cluster, err := etcdserver.Start(bounded(t), 1, args...)
		fixture.Must(t, err)
		t.Cleanup(func() { fixture.Must(t, cluster.Stop()) })
		return cluster.Addrs()[0]
	}
	files := []string{"--cert-file", ca.server.Cert, "--key-file", ca.server.Key}
	proxies := fixture.Network(t, start(), start(files...), start(append(files, "--client-cert-auth", "--trusted-ca-file", ca.File)...))
	// plain demands a login, secure demands TLS, and mutual demands a client certificate and a login.
	plain, secure, mutual := proxies[0].Addr(), proxies[1].Addr(), proxies[2].Addr()
	at := func(host string, config *tls.Config) address { return address{Hosts: []string{host}, TLS: config} }
	enableEtcdLogins(t, at(plain, nil))
	enableEtcdLogins(t, at(mutual, ca.certified))

	misnamed, asCertified := "etcds://"+onHost("localhost", secure), "?prefix="+certifiedPrefix
	tryThroughProxies(t, proxies, []way{
		{name: "password", connect: etcdOpen, address: atURL(urlOf("etcd", plain))},
		{name: "no password", connect: etcdOpen, address: atURL("etcd://" + plain), refusal: "user name is empty"},
		{name: "wrong password", connect: etcdOpen, address: atURL("etcd://app:secretly@" + plain), refusal: "authentication failed"},
		{name: "Authenticator", connect: etcdOpen, address: atURL("etcd://app@" + plain), options: optionsWithSecret(nil)},

		{name: "TLS", connect: etcdOpen, address: atURL("etcds://" + secure), options: optionsWithTLS(ca.trusting)},
		{name: "no TLS", connect: etcdOpen, address: atURL("etcd://" + secure), refusal: "write etcds://"},
		{
			name: "another CA", connect: etcdOpen, address: atURL("etcds://" + secure), options: optionsWithTLS(ca.distrusting),
			refusal: "certificate signed by unknown authority", examine: matching(redlock.ErrNoQuorum),
		},
		{name: "VerifyConnection", connect: etcdOpen, address: atURL("etcds://" + secure), options: optionsWithTLS(ca.verifyingItself())},
		{name: "ServerName", connect: etcdOpen, address: atURL(misnamed), options: optionsWithTLS(ca.named)},
		{name: "no ServerName", connect: etcdOpen, address: atURL(misnamed), options: optionsWithTLS(ca.trusting), refusal: "not localhost"},
		{name: "InsecureSkipVerify", connect: etcdOpen, address: atURL(misnamed), options: optionsWithTLS(&tls.Config{InsecureSkipVerify: true})},

		{name: "login by certificate", connect: etcdOpen, address: atURL("etcds://" + mutual + asCertified), options: optionsWithTLS(ca.certified)},
		{name: "certificate and password", connect: etcdOpen, address: atURL(urlOf("etcds", mutual)), options: optionsWithTLS(ca.certified)},
		{name: "certificate and Authenticator", connect: etcdOpen, address: atURL("etcds://app@" + mutual), options: optionsWithSecret(ca.certified)},
		{name: "no certificate", connect: etcdOpen, address: atURL(urlOf("etcds", mutual)), options: optionsWithTLS(ca.uncertified), refusal: "remote error: tls"},
		{name: "certificate of another user", connect: etcdOpen, address: atURL("etcds://" + mutual), options: optionsWithTLS(ca.certified), refusal: "permission denied"},

		{name: "New with a password", connect: etcdNew, address: at(plain, nil)},
		{name: "New without a password", connect: etcdNewWithoutPassword, address: at(plain, nil), refusal: "user name is empty"},
		{name: "New with TLS", connect: etcdNewWithoutPassword, address: at(secure, ca.trusting)},
		{name: "New without TLS", connect: etcdNewWithoutPassword, address: at(secure, nil), refusal: "set TLS in the clientv3.Config"},
		{name: "New with a login by certificate", connect: etcdNewWithoutPassword, address: at(mutual, ca.certified)},
		{name: "New with a certificate and a password", connect: etcdNew, address: at(mutual, ca.certified)},
	})
}

// etcdNewWithoutPassword uses the prefix that a login by certificate permits.
func etcdNewWithoutPassword(_ context.Context, a address) (connection, error) {
	return connection{newLocker: func(o *redlock.Options) (*redlock.Locker, error) {
		return etcd.NewWithPrefix(clientv3.Config{Endpoints: a.Hosts, TLS: a.TLS}, certifiedPrefix, o)
	}}, nil
}
