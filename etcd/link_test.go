package etcd

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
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

// failOver makes a store give up one of its two addresses, which then works again. It returns the member that
// the store has left, and the proxy of the other.
func failOver(t *testing.T) (*store, *member, *faultproxy.Proxy) {
	inParallel(t)
	network := must(faultproxy.StartNetwork(shared.Addrs()[0], shared.Addrs()[0]))
	t.Cleanup(func() { network.Close() })
	s := storeAt(t, "etcd://"+strings.Join(network.Addrs(), ","))
	l := must(s.current.get(testContext(t)))
	i := slices.Index(s.members, l.member)

	wantErr(t, network[i].Refuse(true), nil)
	network[i].Cut()
	await.True(t, testTimeout, "the member is given up", func() bool {
		<-s.failOverIfNeeded(l)
		return l.ended()
	})
	wantErr(t, network[i].Refuse(false), nil)
	await.True(t, testTimeout, "the member answers again", func() bool { return l.probe(testContext(t), s.prefix) == nil })
	return s, l.member, network[1-i]
}

// A member that keeps dropping connections still answers some probes, and may do so first.
func TestAFailoverAvoidsTheMemberThatItHasLeft(t *testing.T) {
	testaid.Nightly(t, "the other member must answer within slowRequest")
	s, left, other := failOver(t)
	other.SetDelay(faultproxy.ToClient, leaderLag) // so that left would win a fair race
	if must(s.current.get(testContext(t))).member == left {
		t.Error("the next link uses the member that has just been given up")
	}
}

func TestTheMemberThatWasLeftIsTheLastResort(t *testing.T) {
	s, left, other := failOver(t)
	other.SetMode(faultproxy.ToClient, faultproxy.Hold)
	next, err := s.current.get(testContext(t))
	wantErr(t, err, nil)
	if next.member != left {
		t.Error("the next link uses a silent member")
	}
}
