// Package rig has what the tests of several packages set up around their servers.
package rig

import (
	"flag"
	"net"
	"os"
	"runtime/debug"
	"strconv"
	"testing"

	"go.uber.org/goleak"

	"example.com/redlock/testkit/faultproxy"
)

// Main runs the tests of a package, and fails if they leave a goroutine. They mostly wait, so
// parallel of them run at once on any number of processors, unless the command line says otherwise.
func Main(m *testing.M, parallel int) {
	if err := flag.Set("test.parallel", strconv.Itoa(parallel)); err != nil {
		panic(err)
	}
	debug.SetGCPercent(400) // the heap is small, and would be collected all the time
	goleak.VerifyTestMain(watched{m})
}

// watched runs tests, and says after a failure when the process stood still.
type watched struct{ m *testing.M }

func (w watched) Run() int {
	done := make(chan struct{})
	defer close(done)
	go stalls.watch(done)
	code := w.m.Run()
	if code != 0 {
		stalls.report(os.Stderr)
	}
	return code
}

// Listen listens on a free loopback port for the time of the test.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

// Deaf returns the address of a port that takes connections and never answers.
func Deaf(t testing.TB) string { return Listen(t).Addr().String() }

// Proxy puts a fault proxy before a server for the time of the test.
func Proxy(t testing.TB, addr string) *faultproxy.Proxy {
	t.Helper()
	p, err := faultproxy.Start(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}
