package etcd

import (
	"context"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"example.com/redlock/internal/testkit/await"
)

// laggingLink returns a link whose member answers no probe, and the count of these probes. During the first
// busyProbes of them the member answers another request.
func laggingLink(t *testing.T, busyProbes int64) (*store, *link, *atomic.Int64) {
	name := parallelLockName(t)
	var s *store
	var busy atomic.Pointer[grpc.ClientConn]
	var probes atomic.Int64
	s = shared.store(t, grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
			read, _ := request.(*pb.RangeRequest)
			if conn != busy.Load() || string(read.GetKey()) != s.prefix+"probe" {
				return invoke(ctx, method, request, reply, conn, o...)
			}
			n := probes.Add(1)
			if n <= busyProbes {
				_, _ = s.queue(t.Context(), name)
			}
			<-ctx.Done()
			return ctx.Err()
		}))
	l := must(s.current.get(testContext(t)))
	busy.Store(l.conn.ClientConn)
	return s, l, &probes
}

func TestAMemberThatStaysSlowIsGivenUp(t *testing.T) {
	const busyProbes = 20
	s, l, probes := laggingLink(t, busyProbes)
	await.True(t, testTimeout, "the member is given up", func() bool { return s.mustFailOver(l, slowRequest) || l.ended() })
	if probes.Load() > busyProbes {
		t.Error("the member was kept for as long as it answered anything")
	}
}

func TestABusyMemberIsKeptUntilItStopsAnswering(t *testing.T) {
	s, l, probes := laggingLink(t, 1)
	await.True(t, testTimeout, "the member is given up", func() bool {
		<-s.failOverIfNeeded(l)
		return l.ended()
	})
	if probes.Load() < 2 {
		t.Error("the member was given up while it answered requests")
	}
}
