package etcd

import (
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"example.com/redlock"
	"example.com/redlock/testkit/faultproxy"
)

// A caller's client has no keep-alive by default, so gRPC would never notice.
func TestDeadConnectionWithTheCallersSettingsIsReplaced(t *testing.T) {
	name := parallelLockName(t)
	network := must(faultproxy.StartNetwork(shared.Addrs()[0]))
	t.Cleanup(func() { _ = network.Close() })
	client := must(clientv3.New(clientv3.Config{Endpoints: network.Addrs(), Logger: zap.NewNop()}))
	t.Cleanup(func() { _ = client.Close() })
	lk := closing(t, must(New(client, &redlock.Options{TTL: longTTL, ConnectWait: testTimeout})))
	release(t, acquire(t, lk, name))
	network[0].Abandon(false)
	acquire(t, lk, name)
}
