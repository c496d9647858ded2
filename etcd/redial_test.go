package etcd

import (
	"context"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/connectivity"

	"example.com/redlock/internal/testkit/faultproxy"
)

func TestOnlyRenewalsSkipTheWaitForARedial(t *testing.T) {
	name := parallelLockName(t)
	proxy := must(faultproxy.Start(shared.Addrs()[0]))
	defer proxy.Close()
	s := storeAt(t, "etcd://"+proxy.Addr())
	lease := acquire(t, lockerOf(t, s), name)
	s.redials.mu.Lock()
	s.redials.last = time.Now().Add(time.Hour)
	s.redials.mu.Unlock()
	blockDials(s)
	proxy.Cut()
	s.members[0].clientConn().WaitForStateChange(testContext(t), connectivity.Ready)

	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := s.do(brief, clientv3.OpGet(name))
	wantErr(t, err, context.DeadlineExceeded)
	wantErr(t, lease.Extend(testContext(t)), nil)
	release(t, lease)
}
