package etcd

import (
	"context"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"example.com/redlock/testkit/await"
)

func TestABusyMemberIsKeptUntilItStopsAnswering(t *testing.T) {
	name := fresh(t)
	var s *store
	var busy atomic.Pointer[grpc.ClientConn]
	var probes atomic.Int64
	// The busy member answers no probe. During the first it answers another request.
	s = shared.store(t, grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
			read, _ := request.(*pb.RangeRequest)
			if conn != busy.Load() || string(read.GetKey()) != s.prefix+"probe" {
				return invoke(ctx, method, request, reply, conn, o...)
			}
			n := probes.Add(1)
			if n == 1 {
				_, _ = s.queue(t.Context(), name)
			}
			<-ctx.Done()
			return ctx.Err()
		}))
	l := must(s.current.get(bounded(t)))
	busy.Store(l.conn)
	await.True(t, testTimeout, "the member is given up", func() bool {
		s.failOverIfNeeded(l)
		return l.ended()
	})
	if probes.Load() < 2 {
		t.Error("the member was given up while it answered requests")
	}
}
