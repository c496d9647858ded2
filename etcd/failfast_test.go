package etcd

import (
	"strings"
	"testing"

	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/failfast"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

// It does not run in parallel: other tests can keep the shared servers busy for so long that FailFast gives up.
func TestFailFast(t *testing.T) {
	testaid.Nightly(t, "a stall of the machine looks like an outage, at which FailFast gives up")
	need.Installed(t, need.Etcd)
	network := must(faultproxy.StartNetwork(shared.Addrs()...))
	t.Cleanup(func() { _ = network.Close() })
	lk := must(Open(t.Context(), "etcd://"+strings.Join(network.Addrs(), ","), failfast.Options()))
	failfast.Run(t, lk, network, network[:1], network[1:2], network[2:])
}
