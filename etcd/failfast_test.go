package etcd

import (
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/failfast"
	"example.com/redlock/testkit/faultproxy"
)

func TestFailFast(t *testing.T) {
	inParallel(t)
	network := must(faultproxy.StartNetwork(shared.Addrs()...))
	t.Cleanup(func() { _ = network.Close() })
	lk := must(Open(t.Context(), "etcd://"+strings.Join(network.Addrs(), ","), failfast.Options()))
	failfast.Run(t, lk, network, network[:1], network[1:2], network[2:])
}
