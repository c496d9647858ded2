package etcd

import (
	"context"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
)

// Faults: F104.
func TestFailedWatchesWaitForOneProbe(t *testing.T) {
	const n = 50
	name, p := parallelLockName(t), proxyOf(t, shared.Addrs()[0])
	var wakes, probes atomic.Int32
	s := storeAt(t, "etcd://"+p.Addr(), before(func(*pb.RangeRequest) { probes.Add(1) }))
	claims(t, s, name, n, &wakes)
	wantErr(t, p.Refuse(true), nil)
	p.Cut()
	await.True(t, testTimeout, "the store was probed", func() bool { return probes.Load() >= 3 || wakes.Load() > 0 })
	if wakes.Load() > 0 {
		t.Fatalf("%d claims were woken during the outage", wakes.Load())
	}
	wantErr(t, p.Refuse(false), nil)
	await.True(t, testTimeout, "each claim is woken once", func() bool { return wakes.Load() == n })
}

// countOpenKeepAlives keeps n at the number of keep-alive streams that have not ended.
func countOpenKeepAlives(n *atomic.Int32) grpc.DialOption {
	return grpc.WithChainStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		if method == keepAliveMethod {
			n.Add(1)
			o = append(o, grpc.OnFinish(func(error) { n.Add(-1) }))
		}
		return open(ctx, d, conn, method, o...)
	})
}

// Faults: F114.
func TestBehindAGRPCProxy(t *testing.T) {
	name := parallelLockName(t)
	p := must(shared.StartProxy(testContext(t)))
	t.Cleanup(func() { _ = p.Stop() })
	// The second address is a proxy that is down. The first one names only itself as a member.
	down := proxyOf(t, p.Addr())
	wantErr(t, down.Refuse(true), nil)
	var streams atomic.Int32
	lk := lockerOf(t, storeAt(t, "etcd://"+p.Addr()+","+down.Addr(), countOpenKeepAlives(&streams)))

	holder := must(lk.Acquire(testContext(t), name, nil))
	waiters := []waiter{enqueue(t, lk, name), enqueue(t, lk, name), enqueue(t, lk, name)}
	for range 2 { // while an earlier stream for the lease is open, the proxy answers only after a third of the TTL
		wantErr(t, holder.Extend(testContext(t)), nil)
		await.True(t, testTimeout, "the stream of keep-alives has ended", func() bool { return streams.Load() == 0 })
	}
	for _, w := range waiters {
		release(t, holder)
		holder = w.wins(t)
	}
	wantErr(t, shared.locker(t).Break(testContext(t), name, &redlock.BreakOptions{Now: true}), nil)
	await.True(t, testTimeout, "the holder learns of its loss", func() bool { return holder.Context().Err() != nil })
}
