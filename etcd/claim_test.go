package etcd

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/testkit/await"
)

var errNoAnswer = errors.New("the answer was lost")

// afterTxn calls hook when a transaction has been carried out. Its error replaces the answer.
func afterTxn(hook func(*pb.TxnRequest) error) grpc.DialOption {
	return grpc.WithUnaryInterceptor(func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
		err := invoke(ctx, method, request, reply, conn, o...)
		if txn, is := request.(*pb.TxnRequest); is && err == nil {
			return hook(txn)
		}
		return err
	})
}

func replay(t *testing.T, txn *pb.TxnRequest) error {
	_, err := pb.NewKVClient(calm.client.ActiveConnection()).Txn(bounded(t), txn)
	return translate(t.Context(), err)
}

// Faults: B12.
func TestRepeatedDeleteSparesTheNextUseOfTheKey(t *testing.T) {
	name, sent := fresh(t), make(chan *pb.TxnRequest, 100)
	lk := calm.locker(t, afterTxn(func(txn *pb.TxnRequest) error {
		sent <- txn
		return nil
	}))
	first := take(t, lk, name)
	kv := calm.keys(t, name).Kvs[0]
	if string(kv.Key) != fmt.Sprintf("redlock/%s/%x", name, kv.Lease) || int64(first.Token()) != kv.CreateRevision {
		t.Errorf("token %d has the key %v", first.Token(), kv)
	}
	release(t, first)
	second := take(t, lk, name)
	if again := calm.keys(t, name).Kvs[0]; again.Lease != kv.Lease || len(sent) != 3 {
		t.Fatalf("a cycle and a half took %d writes, and the leases %x and %x", len(sent), kv.Lease, again.Lease)
	}
	<-sent
	wantErr(t, replay(t, <-sent), nil)
	wantErr(t, second.Extend(bounded(t)), nil)
	release(t, second)
}

func TestLostAnswerLeavesNoKey(t *testing.T) {
	name := fresh(t)
	var join atomic.Pointer[pb.TxnRequest]
	release(t, take(t, calm.locker(t, afterTxn(func(txn *pb.TxnRequest) error {
		if join.CompareAndSwap(nil, txn) {
			return errNoAnswer
		}
		return nil
	})), name))
	wantErr(t, replay(t, join.Load()), errExpired)
	calm.awaitKeys(t, name, 0)
}

func TestIdleLeaseMayBeOldOrGone(t *testing.T) {
	name, s := fresh(t), calm.store(t)
	lk := lockerOf(t, s)
	release(t, take(t, lk, name))
	for age, short := range map[time.Duration]time.Duration{2 * time.Minute: 2 * time.Minute, 20 * time.Minute: 0} {
		s.idle.leases[0].renewed = time.Now().Add(-age)
		l := take(t, lk, name)
		if got := lasting - time.Until(l.Deadline()); got < short || got > short+90*time.Second {
			t.Errorf("a lease that was idle for %v falls short by %v", age, got)
		}
		release(t, l)
	}
	wantErr(t, s.revoke(bounded(t), s.idle.leases[0].id), nil)
	release(t, take(t, lk, name))
}

func TestKeepAlivesShareAStreamAndNeedTheTerm(t *testing.T) {
	name := fresh(t)
	var streams atomic.Int32
	s := calm.store(t, grpc.WithStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		streams.Add(1)
		return open(ctx, d, conn, method, o...)
	}))
	for _, want := range []error{nil, nil, errDeposed} {
		var l lease
		wantErr(t, s.ensure(bounded(t), &l, lasting), nil)
		v := must(s.read(bounded(t), name, getAll(name)))
		if want != nil {
			v.header.RaftTerm += 100
		}
		if wantErr(t, s.keepAlive(bounded(t), &l, v), want); l.renewed.Equal(v.sent) != (want == nil) {
			t.Errorf("a renewal that was sent at %v, with the error %v, counts from %v", v.sent, want, l.renewed)
		}
	}
	if streams.Load() != 1 {
		t.Errorf("%d streams", streams.Load())
	}
}

func TestCancelledKeepAliveFailsNoOther(t *testing.T) {
	t.Parallel()
	l := must(calm.store(t).current.get(bounded(t)))
	dead, cancel := context.WithCancel(t.Context())
	cancel()
	for range 50 {
		var other sync.WaitGroup
		other.Go(func() { _, _ = l.keepAlive(dead, 1) })
		_, err := l.keepAlive(bounded(t), 2)
		other.Wait()
		wantErr(t, err, nil)
	}
}

// Faults: F83, B113.
func TestWaiterWhoseLeaseExpiresDoesNotWin(t *testing.T) {
	name := fresh(t)
	holder := take(t, calm.locker(t), name)
	// The waiter stands still in OnWait until its lease is over and the name is free.
	_, err := calm.locker(t).Acquire(bounded(t), name, &redlock.AcquireOptions{TTL: 2 * time.Second, OnWait: func(w redlock.Wait) {
		if w.Position >= 0 && holder.Context().Err() == nil {
			calm.awaitKeys(t, name, 1)
			release(t, holder)
		}
	}})
	wantErr(t, err, backend.ErrLost)
	calm.awaitKeys(t, name, 0)
}

func TestTokensGrowBehindAResumedLease(t *testing.T) {
	name := fresh(t)
	lk := calm.locker(t)
	l := take(t, lk, name)
	waiters := []waiter{queue(t, lk, name), queue(t, lk, name), queue(t, lk, name), queue(t, lk, name)}
	next := func(later *redlock.Lease) {
		t.Helper()
		if seen := must(lk.Inspect(bounded(t), name)).Token; later.Token() <= l.Token() || seen != later.Token() {
			t.Fatalf("token %d follows %d, and Inspect says %d", later.Token(), l.Token(), seen)
		}
		l = later
	}
	next(must(lk.Resume(bounded(t), must(l.Handle()), nil)))
	release(t, l)
	next(waiters[0].wins(t))

	// This one dies when it has written its own key and that of one waiter.
	var writes atomic.Int32
	dying := calm.locker(t, afterTxn(func(*pb.TxnRequest) error {
		if writes.Add(1) == 2 {
			return backend.ErrUnfit
		}
		return nil
	}))
	_, err := dying.Resume(bounded(t), must(l.Handle()), &redlock.AcquireOptions{TTL: time.Minute})
	wantErr(t, err, backend.ErrUnfit)
	if left := must(lk.Inspect(bounded(t), name)).Remaining; left <= time.Minute {
		t.Errorf("a Resume that failed has cut the lease to %v", left)
	}
	wantErr(t, lk.Break(bounded(t), name, &redlock.BreakOptions{Now: true}), nil)
	for _, w := range waiters[1:] {
		next(w.wins(t))
		release(t, l)
	}
}

// It runs alone, because a compaction would hit the List of another test.
//
// Faults: F84.
func TestCompactionHidesNoDelete(t *testing.T) {
	// No watch begins before the deletes are compacted.
	compacted, name := make(chan struct{}), t.Name()
	lk := calm.locker(t, grpc.WithStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		<-compacted
		return open(ctx, d, conn, method, o...)
	}))
	holder, w := take(t, lk, name), queue(t, lk, name)
	wantErr(t, lk.Break(bounded(t), name, &redlock.BreakOptions{Now: true}), nil)
	must(calm.client.Compact(bounded(t), must(calm.client.Put(bounded(t), "other", "")).Header.Revision, clientv3.WithCompactPhysical()))
	close(compacted)
	release(t, w.wins(t))
	await.True(t, patience, "the holder learns of its loss", func() bool { return holder.Context().Err() != nil })
}

func TestOnlyLeasedChildrenCount(t *testing.T) {
	name := fresh(t)
	lk := calm.locker(t)
	must(calm.client.Put(bounded(t), "redlock/"+name+"/data", "no lock"))
	inner := take(t, lk, name+"/42")
	take(t, lk, name)
	wantErr(t, lk.Break(bounded(t), name, &redlock.BreakOptions{Now: true}), nil)
	release(t, inner)
	calm.awaitKeys(t, name, 1)
}

func TestListReadsAllPages(t *testing.T) {
	prefix := fresh(t) + "/"
	lk := closing(t, must(Open(t.Context(), calm.URL()+"?prefix="+prefix, nil)))
	for batch := range pageSize / 100 {
		var puts []clientv3.Op
		for i := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprint(prefix, "m", batch*100+i), ""))
		}
		must(calm.client.Txn(bounded(t)).Then(puts...).Commit())
	}
	take(t, lk, "a")
	take(t, lk, "z")
	if got := must(lk.List(bounded(t), "")); len(got) != 2 {
		t.Errorf("got %+v", got)
	}
}
