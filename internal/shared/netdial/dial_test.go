package netdial

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/internal/testutil/testaid"
)

func TestMain(m *testing.M) {
	testaid.ProtectBubbles()
	os.Exit(m.Run())
}

// In the made-up network the last digit of an address says what it does.
const (
	up       = "192.0.2.1"
	alsoUp   = "192.0.2.11"
	silent   = "192.0.2.2"
	refusing = "192.0.2.3"
)

var errRefused = errors.New("refused")

type fakeConn struct {
	net.Conn
	host   string
	closed atomic.Bool
}

func (c *fakeConn) Close() error {
	c.closed.Store(true)
	return nil
}

type network struct {
	*testing.T
	dialer Dialer
}

func inNetwork(t *testing.T, test func(*network)) {
	synctest.Test(t, func(t *testing.T) {
		n := &network{T: t}
		n.dialer.testConnect = func(ctx context.Context, address string) (net.Conn, error) {
			host, _, _ := net.SplitHostPort(address)
			switch {
			case strings.HasSuffix(host, "2"):
				<-ctx.Done()
				return nil, ctx.Err()
			case strings.HasSuffix(host, "3"):
				return nil, errRefused
			}
			return &fakeConn{host: host}, nil
		}
		test(n)
	})
}

// answer sets what lookups return from now on, and how long they take.
func (n *network) answer(after time.Duration, err error, addresses ...string) {
	n.dialer.testResolve = func(context.Context, string) (ips []netip.Addr, _ error) {
		time.Sleep(after)
		for _, address := range addresses {
			ips = append(ips, netip.MustParseAddr(address))
		}
		return ips, err
	}
}

func (n *network) dial() (net.Conn, error) {
	ctx, cancel := context.WithTimeout(n.Context(), time.Second)
	defer cancel()
	return n.dialer.DialContext(ctx, "tcp", "store.test:1")
}

func (n *network) wantConn(host string, after time.Duration) *fakeConn {
	n.Helper()
	began := time.Now()
	conn, err := n.dial()
	if err != nil || conn.(*fakeConn).host != host || time.Since(began) != after {
		n.Fatalf("got %v, %v after %v, want %s after %v", conn, err, time.Since(began), host, after)
	}
	return conn.(*fakeConn)
}

func (n *network) wantError(want error) {
	n.Helper()
	if _, err := n.dial(); !errors.Is(err, want) {
		n.Fatalf("got %v, want %v", err, want)
	}
}

func TestASilentAddressDelaysOneDialAMinute(t *testing.T) {
	inNetwork(t, func(n *network) {
		n.answer(0, nil, silent, refusing, up)
		n.wantConn(up, nextAddressAfter)
		n.wantConn(up, 0)
		time.Sleep(silentFor)
		n.wantConn(up, nextAddressAfter)
	})
}

func TestASilentFamilyCostsOneDelay(t *testing.T) {
	inNetwork(t, func(n *network) {
		n.answer(0, nil, "2001:db8::2", "2001:db8::12", "2001:db8::22", up)
		n.wantConn(up, nextAddressAfter)
	})
}

// Otherwise a running client could never notice a second server behind one name.
func TestEachDialFollowsTheResolversOrder(t *testing.T) {
	inNetwork(t, func(n *network) {
		n.answer(0, nil, up, alsoUp)
		n.wantConn(up, 0)
		n.answer(0, nil, alsoUp, up)
		n.wantConn(alsoUp, 0)
		n.answer(0, nil, refusing, silent)
		n.wantError(errRefused)
	})
}

func TestALookupOutlastsItsDial(t *testing.T) {
	inNetwork(t, func(n *network) {
		n.answer(1500*time.Millisecond, nil, up)
		n.wantError(context.DeadlineExceeded)
		n.wantConn(up, 500*time.Millisecond)
		n.wantConn(up, 0)
	})
}

func TestTheLastAddressesServeWhileTheResolverIsDown(t *testing.T) {
	inNetwork(t, func(n *network) {
		n.answer(0, nil, up)
		n.wantConn(up, 0)
		n.answer(10*time.Second, &net.DNSError{IsTimeout: true})
		conn := n.wantConn(up, lookupPatience)
		n.wantConn(up, 0)
		time.Sleep(time.Minute)
		n.answer(0, &net.DNSError{IsTemporary: true})
		n.wantConn(up, 0)
		if conn.closed.Load() {
			n.Error("a failed lookup closed the connection")
		}

		gone := &net.DNSError{IsNotFound: true}
		n.answer(0, gone)
		n.wantError(gone)
	})
}

func TestAConnectionToAnOutdatedAddressIsClosed(t *testing.T) {
	for now, wantClosed := range map[string]bool{up: false, alsoUp: true} {
		inNetwork(t, func(n *network) {
			n.answer(0, nil, up)
			n.wantConn(up, 0)
			n.answer(time.Second, nil, now)
			conn := n.wantConn(up, lookupPatience)
			time.Sleep(time.Second)
			if conn.closed.Load() != wantClosed {
				n.Errorf("the name leads to %s, and closed is %v", now, !wantClosed)
			}
			n.wantConn(now, 0)
		})
	}
}
