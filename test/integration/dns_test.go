package integration

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fixture"
)

// TestAHostNameIsLookedUpAgain: a node is replaced by one at another address behind the
// same name. The next connection asks for the name again.
// Faults: B93.
func TestAHostNameIsLookedUpAgain(t *testing.T) {
	var addr atomic.Value
	addr.Store(netip.MustParseAddr("127.0.0.1"))
	fixture.ServeNames(t, func(string) netip.Addr { return addr.Load().(netip.Addr) })

	first := start(t, 1)
	_, port, err := net.SplitHostPort(first.Servers[0].Addr())
	if err != nil {
		t.Fatal(err)
	}
	lk := open(t, []string{"redis://node.test:" + port}, nil)
	release(t, mustAcquire(t, lk, "x", nil))

	moved := listenAtAnotherAddress(t, port)
	fixture.Forward(t, moved, start(t, 1).Servers[0].Addr)
	addr.Store(netip.MustParseAddrPort(moved.Addr().String()).Addr())
	first.Kill(0)
	await.True(t, patience, "a lease from the server that the name means now", func() bool {
		l, err := lk.TryAcquire(context.Background(), "x", &redlock.AcquireOptions{MaxAttempts: 1})
		if err != nil {
			_, _ = lk.Init(context.Background(), &redlock.InitOptions{Force: true}) // it is blank
			return false
		}
		release(t, l)
		return true
	})
}

// listenAtAnotherAddress listens on a loopback address other than 127.0.0.1. A Mac has only ::1,
// and a Linux container may have only the rest of 127.0.0.0/8.
func listenAtAnotherAddress(t *testing.T, port string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "[::1]:"+port)
	if err != nil {
		t.Log(err)
		l, err = net.Listen("tcp", "127.0.0.3:"+port)
	}
	fixture.Must(t, err)
	return l
}

// Faults: B85.
func TestAnUnknownHostCostsOnlyItsVote(t *testing.T) {
	fixture.ServeNames(t, func(string) netip.Addr { return netip.Addr{} })
	lk := openBesideBadNode(t, append(start(t, 2).URLs(), "redis://node.test"), redlock.Options{})
	worksWithoutTheThird(t, lk)
	if s := lk.Nodes(t.Context())[2]; s.Standing != "unreachable" || !errors.Is(s.Err, redlock.ErrNoQuorum) {
		t.Errorf("the third node: %+v", s)
	}
}
