package etcd

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/faultproxy"
)

func TestDeadConnectionWithTheCallersSettingsIsReplaced(t *testing.T) {
	name := parallelLockName(t)
	network := must(faultproxy.StartNetwork(shared.Addrs()[0]))
	t.Cleanup(func() { _ = network.Close() })
	lk := closing(t, must(New(clientv3.Config{Endpoints: network.Addrs()}, &redlock.Options{TTL: longTTL, ConnectWait: testTimeout})))
	release(t, acquire(t, lk, name))
	network[0].Abandon(false)
	acquire(t, lk, name)
}
