package etcd

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/testutil/need"
)

// scansQueue reports whether etcd has to load every key of a queue to apply txn.
func scansQueue(txn *pb.TxnRequest) bool {
	for _, c := range txn.Compare {
		if len(c.RangeEnd) > 0 {
			return true
		}
	}
	for _, op := range txn.Success {
		if r := op.GetRequestRange(); len(r.GetRangeEnd()) > 0 && r.Limit == 0 {
			return true
		}
	}
	return false
}

func TestArrivalsDoNotScanALongQueueInTheirTransactions(t *testing.T) {
	const waiters = shortQueue + 16
	need.Installed(t, need.Etcd) // not in parallel: the burst would delay the short leases of other tests
	name := rand.Text()
	var scans atomic.Int64
	s := shared.store(t, grpc.WithUnaryInterceptor(
		func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
			if txn, ok := request.(*pb.TxnRequest); ok && scansQueue(txn) {
				scans.Add(1)
			}
			return invoke(ctx, method, request, reply, conn, o...)
		}))
	acquire(t, shared.locker(t), name)

	var positions [waiters]atomic.Int64
	wantErr(t, parallel(testContext(t), waiters, 16, func(ctx context.Context, _ int) error {
		c := s.newClaim(contract.Request{Name: name, TTL: longTTL}, func() {})
		t.Cleanup(c.Close)
		turn, err := c.Try(ctx)
		for !answered(err) && ctx.Err() == nil { // a loaded machine may cause a failover
			turn, err = c.Try(ctx)
		}
		positions[turn.Wait.Position].Add(1)
		return err
	}), nil)
	for i := range positions {
		if n := positions[i].Load(); n != 1 {
			t.Fatalf("%d waiters are at position %d", n, i)
		}
	}
	if n := scans.Load(); n >= manyContenders {
		t.Errorf("%d transactions have scanned the queue", n)
	}
}
