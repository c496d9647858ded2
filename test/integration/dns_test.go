package integration

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"

	"example.com/redlock"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/await"
)

// TestAHostNameIsLookedUpAgain: a node is replaced by one at another address behind the
// same name. The next connection asks for the name again.
// Faults: B93.
func TestAHostNameIsLookedUpAgain(t *testing.T) {
	var addr atomic.Value
	addr.Store(netip.MustParseAddr("127.0.0.1"))
	serveNames(t, &addr)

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
	var none atomic.Value
	none.Store(netip.Addr{})
	serveNames(t, &none)
	lk := openBesideBadNode(t, append(start(t, 2).URLs(), "redis://node.test"), redlock.Options{})
	worksWithoutTheThird(t, lk)
	if s := lk.Nodes(t.Context())[2]; s.Standing != "unreachable" || !errors.Is(s.Err, redlock.ErrNoQuorum) {
		t.Errorf("the third node: %+v", s)
	}
}

// serveNames makes this process ask a name server of our own, which answers
// every question for an address of its family with addr.
func serveNames(t *testing.T, addr *atomic.Value) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		// A Dialer would read DefaultResolver, and a lookup may outlive the test.
		return net.DialUDP("udp", nil, conn.LocalAddr().(*net.UDPAddr))
	}}
	done := make(chan struct{})
	t.Cleanup(func() {
		net.DefaultResolver = before
		_ = conn.Close()
		<-done
	})
	go func() {
		defer close(done)
		buf := make([]byte, 1500)
		for {
			n, from, err := conn.ReadFrom(buf)
			if err != nil {
				return
			}
			if reply := answerName(buf[:n], addr.Load().(netip.Addr)); reply != nil {
				_, _ = conn.WriteTo(reply, from)
			}
		}
	}()
}

// answerName answers a question of the domain name system (RFC 1035).
func answerName(query []byte, addr netip.Addr) []byte {
	const header = 12
	end := header
	for end < len(query) && query[end] != 0 {
		end += 1 + int(query[end])
	}
	end += 5 // the name's end, type and class
	if end > len(query) {
		return nil
	}
	reply := append([]byte(nil), query[:end]...)
	reply[2], reply[3] = 0x84, 0 // an answer with authority
	clear(reply[6:header])
	const typeA, typeAAAA = 1, 28
	recordType := byte(typeA)
	if addr.Is6() {
		recordType = typeAAAA
	}
	if binary.BigEndian.Uint16(query[end-4:]) != uint16(recordType) || !addr.IsValid() {
		return reply // no such record
	}
	reply[7] = 1
	ip := addr.AsSlice()
	// A pointer to the name, the type, class IN, no time to live, and the length of the address.
	reply = append(reply, 0xc0, header, 0, recordType, 0, 1, 0, 0, 0, 0, 0, byte(len(ip)))
	return append(reply, ip...)
}
