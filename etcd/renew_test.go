package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
)

// claims returns n claims that have won. Nothing renews them, and wakes counts their wake-ups.
func claims(t *testing.T, s *store, prefix string, n int, wakes *atomic.Int32) []*claim {
	won := make([]*claim, n)
	wantErr(t, parallel(testContext(t), n, fanOut, func(ctx context.Context, i int) error {
		won[i] = s.newClaim(contract.Request{Name: fmt.Sprint(prefix, i), TTL: longTTL, NoWait: true}, func() { wakes.Add(1) })
		t.Cleanup(won[i].Close)
		_, err := won[i].Try(ctx)
		return err
	}), nil)
	return won
}

func TestRenewalsAndDropsShareRequests(t *testing.T) {
	const n = 300
	name := parallelLockName(t)
	var started, sent atomic.Int32
	started.Store(n)
	s := shared.store(t, before(func(*pb.TxnRequest) {
		sent.Add(1)
		await.True(t, testTimeout, "all calls have begun", func() bool { return started.Load() == n })
	}))
	won := claims(t, s, name, n, new(atomic.Int32))
	wantErr(t, s.Break(testContext(t), won[n-1].request.Name, true), nil)
	all := func(what string, call func(*claim) error) {
		started.Store(0)
		sent.Store(0)
		errs := make([]error, n)
		var calls sync.WaitGroup
		for i, c := range won {
			calls.Go(func() {
				started.Add(1)
				errs[i] = call(c)
			})
		}
		calls.Wait()
		wantErr(t, errors.Join(errs[:n-1]...), nil)
		wantErr(t, errs[n-1], lockerr.ErrLost)
		if sent.Load() > n/4 {
			t.Errorf("%d %s took %d transactions", n, what, sent.Load())
		}
	}
	ctx := testContext(t)
	all("renewals", func(c *claim) error {
		_, err := c.Renew(ctx)
		return err
	})
	var ids []int64
	for _, c := range won {
		ids = append(ids, c.lease.id)
	}
	all("drops", func(c *claim) error { return c.Drop(ctx) })

	await.True(t, testTimeout, "no more leases are idle than the pool keeps", func() bool { return shared.countLeases(t, ids...) == maxIdle })
	pooled := slices.Clone(s.idle.leases)
	await.True(t, testTimeout, "close has revoked the rest", func() bool {
		s.idle.leases = pooled
		begun := time.Now()
		s.idle.close(ctx)
		took := time.Since(begun)
		left := shared.countLeases(t, ids...)
		if left > 0 && took < closeRevokeTimeout { // after that, close gives up on a slow server
			t.Fatalf("close has left %d leases after %v", left, took)
		}
		return left == 0
	})
}

// countLeases returns how many of the leases etcd has. A member lists them without asking the leader, so a
// linearizable read first makes that member catch up.
func (s servers) countLeases(t *testing.T, ids ...int64) (n int) {
	member := must(clientv3.New(clientv3.Config{Endpoints: s.Addrs()[:1], Logger: zap.NewNop()}))
	defer member.Close()
	must(member.Get(testContext(t), "any"))
	for _, l := range must(member.Leases(testContext(t))).Leases {
		if slices.Contains(ids, int64(l.ID)) {
			n++
		}
	}
	return n
}

func renewalsOf(won []*claim) (all []renewal) {
	for _, c := range won {
		all = append(all, renewal{c.dir, c.place, c.lease.ttl})
	}
	return all
}

func TestBatchFitsASmallTransaction(t *testing.T) {
	inParallel(t)
	s := storeAt(t, startSingleMember(t, "--max-txn-ops=8").URL())
	won := claims(t, s, "small", 20, new(atomic.Int32))
	wantErr(t, s.Break(testContext(t), "small3", false), nil)
	for i, r := range must(s.renewAll(testContext(t), renewalsOf(won))) {
		if errors.Is(r.err, errBroken) != (i == 3) || r.err != nil && i != 3 {
			t.Errorf("renewal %d: got error %v", i, r.err)
		}
	}
}

// forgedStream changes the answers to keep-alives.
type forgedStream struct {
	grpc.ClientStream
	forge func(*pb.LeaseKeepAliveResponse)
}

func (s forgedStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if answer, is := m.(*pb.LeaseKeepAliveResponse); is && err == nil {
		s.forge(answer)
	}
	return err
}

func forgeKeepAlives(forge func(*pb.LeaseKeepAliveResponse)) grpc.DialOption {
	return grpc.WithStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, d, conn, method, o...)
		return forgedStream{stream, forge}, err
	})
}

func TestRenewalCountsFromItsReadAndNeedsProof(t *testing.T) {
	name := parallelLockName(t)
	for i, c := range []struct {
		forge func(*pb.LeaseKeepAliveResponse)
		want  error
	}{
		{func(*pb.LeaseKeepAliveResponse) {}, nil},
		{func(a *pb.LeaseKeepAliveResponse) { a.Header.RaftTerm-- }, errDeposed},
		{func(a *pb.LeaseKeepAliveResponse) { a.TTL-- }, errNotRenewed},
		{func(a *pb.LeaseKeepAliveResponse) { a.ID++ }, errNotRenewed},
		{func(a *pb.LeaseKeepAliveResponse) { a.TTL = 0 }, errExpired},
	} {
		var read atomic.Pointer[time.Time]
		s := shared.store(t, before(func(*pb.TxnRequest) { read.Store(new(time.Now())) }), forgeKeepAlives(c.forge))
		won := claims(t, s, fmt.Sprint(name, i), 1, new(atomic.Int32))[0]
		granted := won.lease.renewed
		_, err := won.Renew(testContext(t))
		wantErr(t, err, c.want)
		if renewed := won.lease.renewed; renewed.After(granted) != (err == nil) || renewed.After(*read.Load()) {
			t.Errorf("a renewal that read at %v, with the error %v, counts from %v", read.Load(), err, renewed)
		}
	}
}

func TestSlowKeepAliveHoldsUpFewOthers(t *testing.T) {
	const streams = 4
	name := parallelLockName(t)
	var opened atomic.Int32
	s := shared.store(t, beforeStream(keepAliveMethod, func() error {
		opened.Add(1)
		await.True(t, testTimeout, "the streams are opened side by side", func() bool { return opened.Load() == streams })
		return nil
	}))
	for _, r := range must(s.renewAll(testContext(t), renewalsOf(claims(t, s, name, 20, new(atomic.Int32))))) {
		wantErr(t, r.err, nil)
	}
}

func TestWinnerWhoseLeaseExpiresUnnoticedStartsOver(t *testing.T) {
	name := parallelLockName(t)
	var doomed atomic.Int64
	s := shared.store(t, beforeStream(keepAliveMethod, func() error {
		_, err := shared.client.Revoke(testContext(t), clientv3.LeaseID(doomed.Load()))
		return err
	}))
	lk := lockerOf(t, s)
	release(t, acquire(t, lk, name))
	s.idle.leases[0].renewed = time.Now().Add(-longTTL / 4) // it has to be renewed
	doomed.Store(s.idle.leases[0].id)
	release(t, acquire(t, lk, name))
	if shared.countLeases(t, doomed.Load()) > 0 {
		t.Error("the lease was not renewed")
	}
}

// etcd 3.4.16 refuses every transaction when it is full, also one that only reads.
func TestFullServerRenews(t *testing.T) {
	name := parallelLockName(t)
	var full atomic.Bool
	s := shared.store(t, afterTxn(func(*pb.TxnRequest) error {
		if full.Load() {
			return rpctypes.ErrGRPCNoSpace
		}
		return nil
	}))
	won := claims(t, s, name, 3, new(atomic.Int32))
	wantErr(t, s.Break(testContext(t), won[1].request.Name, false), nil)
	full.Store(true)
	for i, r := range must(s.renewAll(testContext(t), renewalsOf(won))) {
		wantErr(t, r.err, []error{nil, errBroken, nil}[i])
	}
}

// endingStream tells how a stream has ended.
type endingStream struct {
	grpc.ClientStream
	end chan<- error
}

func (s endingStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	if err != nil {
		s.end <- err
	}
	return err
}

func TestKeepAliveEndsAsASuccess(t *testing.T) {
	name, end := parallelLockName(t), make(chan error, 1)
	s := shared.store(t, grpc.WithStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		stream, err := open(ctx, d, conn, method, o...)
		if method == keepAliveMethod {
			stream = endingStream{stream, end}
		}
		return stream, err
	}))
	must(claims(t, s, name, 1, new(atomic.Int32))[0].Renew(testContext(t)))
	select {
	case err := <-end:
		wantErr(t, err, io.EOF)
	case <-testContext(t).Done():
		t.Error("the server has not ended the stream")
	}
}
