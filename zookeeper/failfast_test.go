package zookeeper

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
	network, err := faultproxy.StartNetwork(cluster.Addrs()...)
	s.want(err, nil)
	t.Cleanup(func() { _ = network.Close() })
	lk, err := Open(t.Context(), "zk://"+strings.Join(network.Addrs(), ",")+s.base, failfast.Options())
	s.want(err, nil)
	failfast.Run(t, lk, network, network[:1], network[1:2], network[2:])
}
