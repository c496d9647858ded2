package integration

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/test/internal/fixture"
)

// behindOneName returns a host and port whose name has a loopback address for each server, always in the same order. It also has
// ::1 and one more address, which both refuse connections. With secure, the addresses speak TLS.
func behindOneName(t *testing.T, secure *tls.Config, servers ...string) string {
	t.Helper()
	addresses := []netip.Addr{netip.MustParseAddr("127.0.0.1")}
	for i := range servers {
		addresses = append(addresses, addresses[i].Next())
	}
	addresses = append(addresses, netip.IPv6Loopback())
	fixture.ServeAddresses(t, func(string) []netip.Addr { return addresses }) // first, because the forwarders' dials read the resolver
	port := "0"
	for i, server := range servers {
		l, err := net.Listen("tcp", net.JoinHostPort(addresses[i].String(), port))
		fixture.Must(t, err)
		_, port, _ = net.SplitHostPort(l.Addr().String())
		if secure != nil {
			l = tls.NewListener(l, secure)
		}
		fixture.Forward(t, l, func() string { return server })
	}
	return "node.test:" + port
}

func isDistinct(severity redlock.Severity, text string) func(redlock.Finding) bool {
	return func(f redlock.Finding) bool {
		return f.Check == "distinct" && f.Severity == severity && strings.Contains(f.Text, text)
	}
}

// Ordinary connections all reach the first address. The certificate has only the name, and no IP address.
func TestTwoMastersBehindOneName(t *testing.T) {
	pods, ca := start(t, 2).Servers, certs.New(t)
	files := ca.Issue(t, time.Now().Add(time.Hour), "node.test")
	certificate, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	fixture.Must(t, err)
	name := behindOneName(t, &tls.Config{Certificates: []tls.Certificate{certificate}}, pods[0].Addr(), pods[1].Addr())
	lk := openBlank(t, []string{"rediss://" + name}, &redlock.Options{TLS: &tls.Config{RootCAs: ca.Pool(t)}})

	for _, force := range []bool{true, false} {
		if states, err := initNodes(t, lk, &redlock.InitOptions{Force: force}); !leadsToSeveral(err) {
			t.Fatalf("init, forced: %v: got %+v and error %v, want several servers", force, states, err)
		}
	}
	wantFinding(t, lk, "several servers", isDistinct(redlock.SeverityFailure, "each would grant locks"))
}

func TestOneMasterAtSeveralAddressesOfAName(t *testing.T) {
	master := start(t, 1).Servers[0].Addr()
	lk := openBlank(t, []string{"redis://" + behindOneName(t, nil, master, master)}, &redlock.Options{})
	_, err := initNodes(t, lk, &redlock.InitOptions{Force: true})
	fixture.Must(t, err)
	wantFinding(t, lk, "one server", isDistinct(redlock.SeverityOK, "run_id"))
}

func TestAReplicaBehindTheMastersName(t *testing.T) {
	pods := start(t, 2).Servers
	host, port, _ := net.SplitHostPort(pods[0].Addr())
	_, err := pods[1].Do(t.Context(), "REPLICAOF", host, port)
	fixture.Must(t, err)
	lk := openBlank(t, []string{"redis://" + behindOneName(t, nil, pods[0].Addr(), pods[1].Addr())}, &redlock.Options{})
	_, err = initNodes(t, lk, &redlock.InitOptions{Force: true})
	fixture.Must(t, err)
	wantFinding(t, lk, "the replica", isDistinct(redlock.SeverityFailure, "including replicas"))
}

// The server at the second address could be another master.
func TestAnAddressOfANameThatHangsUp(t *testing.T) {
	gone := fixture.Listen(t)
	master := start(t, 1).Servers[0].Addr()
	lk := openBlank(t, []string{"redis://" + behindOneName(t, nil, master, gone.Addr().String())}, &redlock.Options{})
	fixture.Must(t, gone.Close())
	wantFinding(t, lk, "the unknown server", isDistinct(redlock.SeverityWarning, "127.0.0.2"))
}

// The name may mean something else to the user's dialer, for example at the far end of a tunnel.
func TestTheAddressesOfANameAreLeftToTheUsersDialer(t *testing.T) {
	pods := start(t, 2).Servers
	name := behindOneName(t, nil, pods[0].Addr(), pods[1].Addr())
	lk := openBlank(t, []string{"redis://" + name}, &redlock.Options{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != name {
			t.Errorf("the dialer got the address %s, want %s", address, name)
		}
		return new(net.Dialer).DialContext(ctx, network, pods[0].Addr())
	}})
	_, err := initNodes(t, lk, &redlock.InitOptions{Force: true})
	fixture.Must(t, err)
}
