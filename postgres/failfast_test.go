//go:build linux

package postgres

import (
	"strings"
	"testing"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/failfast"
	"example.com/redlock/internal/testutil/testaid"
)

// It does not run in parallel: other tests can keep the shared servers busy for so long that FailFast gives up.
func TestFailFast(t *testing.T) {
	testaid.Nightly(t, "a stall of the machine looks like an outage, at which FailFast gives up")
	s := newSetup(t)
	network, err := faultproxy.StartNetwork(server.Addr())
	s.must(err)
	t.Cleanup(func() { _ = network.Close() })
	o := failfast.Options()
	o.Namespace = s.options.Namespace
	lk, err := Open(t.Context(), strings.Replace(s.url, server.Addr(), network.Addrs()[0], 1), o)
	s.must(err)
	failfast.Run(t, lk, network)
}
