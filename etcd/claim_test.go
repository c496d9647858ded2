package etcd

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/need"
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

// before calls hook before each request of a type.
func before[Request any](hook func(*Request)) grpc.DialOption {
	return grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
		if r, is := request.(*Request); is {
			hook(r)
		}
		return invoke(ctx, method, request, reply, conn, o...)
	})
}

// The methods that are streams. The API of etcd 3.6 has no constants for them.
const (
	watchMethod     = "/etcdserverpb.Watch/Watch"
	keepAliveMethod = "/etcdserverpb.Lease/LeaseKeepAlive"
)

// beforeStream calls hook before a stream of a method is opened. Its error refuses the stream.
func beforeStream(of string, hook func() error) grpc.DialOption {
	return grpc.WithChainStreamInterceptor(func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		if method == of {
			if err := hook(); err != nil {
				return nil, err
			}
		}
		return open(ctx, d, conn, method, o...)
	})
}

func replay(t *testing.T, txn *pb.TxnRequest) error {
	_, err := pb.NewKVClient(shared.client.ActiveConnection()).Txn(testContext(t), txn)
	return translate(t.Context(), err)
}

// Faults: B12.
func TestRepeatedDeleteSparesTheNextUseOfTheKey(t *testing.T) {
	name, sent := parallelLockName(t), make(chan *pb.TxnRequest, 100)
	lk := shared.locker(t, afterTxn(func(txn *pb.TxnRequest) error {
		sent <- txn
		return nil
	}))
	first := acquire(t, lk, name)
	kv := shared.keys(t, name).Kvs[0]
	if string(kv.Key) != fmt.Sprintf("redlock/%s/%x", name, kv.Lease) || int64(first.Token()) != kv.CreateRevision {
		t.Errorf("token %d has the key %v", first.Token(), kv)
	}
	release(t, first)
	second := acquire(t, lk, name)
	if again := shared.keys(t, name).Kvs[0]; again.Lease != kv.Lease || len(sent) != 3 {
		t.Fatalf("a cycle and a half took %d writes, and the leases %x and %x", len(sent), kv.Lease, again.Lease)
	}
	<-sent
	wantErr(t, replay(t, <-sent), nil)
	wantErr(t, second.Extend(testContext(t)), nil)
	release(t, second)
}

func TestLostAnswerLeavesNoKey(t *testing.T) {
	name := parallelLockName(t)
	var join atomic.Pointer[pb.TxnRequest]
	release(t, acquire(t, shared.locker(t, afterTxn(func(txn *pb.TxnRequest) error {
		if join.CompareAndSwap(nil, txn) {
			return errNoAnswer
		}
		return nil
	})), name))
	wantErr(t, replay(t, join.Load()), errExpired)
	shared.awaitKeys(t, name, 0)
}

func TestIdleLeaseMayBeOldOrGone(t *testing.T) {
	name, s := parallelLockName(t), shared.store(t)
	lk := lockerOf(t, s)
	release(t, acquire(t, lk, name))
	for age, short := range map[time.Duration]time.Duration{2 * time.Minute: 2 * time.Minute, 20 * time.Minute: 0} {
		s.idle.leases[0].renewed = time.Now().Add(-age)
		l := acquire(t, lk, name)
		if got := longTTL - time.Until(l.Deadline()); got < short || got > short+90*time.Second {
			t.Errorf("a lease that was idle for %v falls short by %v", age, got)
		}
		release(t, l)
	}
	wantErr(t, s.revoke(testContext(t), s.idle.leases[0].id), nil)
	release(t, acquire(t, lk, name))
}

// Faults: F83, B113.
func TestWaiterWhoseLeaseExpiresWinsWithANewKey(t *testing.T) {
	name := parallelLockName(t)
	holder := acquire(t, shared.locker(t), name)
	// The waiter stands still in OnWait until its lease is over and the name is free.
	l, err := shared.locker(t).Acquire(testContext(t), name, &redlock.AcquireOptions{TTL: waitingTTL, OnWait: func(w redlock.Wait) {
		if w.Position >= 0 && holder.Context().Err() == nil {
			shared.awaitKeys(t, name, 1)
			release(t, holder)
		}
	}})
	wantErr(t, err, nil)
	if l.Token() <= holder.Token() {
		t.Errorf("token %d came after %d", l.Token(), holder.Token())
	}
	shared.awaitKeys(t, name, 1)
	release(t, l)
	shared.awaitKeys(t, name, 0)
}

// It runs alone, because a compaction would hit the List of another test.
//
// Faults: F84.
func TestCompactionHidesNoDelete(t *testing.T) {
	need.Installed(t, need.Etcd)
	// No watch begins before the deletes are compacted.
	compacted, name := make(chan struct{}), t.Name()
	lk := shared.locker(t, beforeStream(watchMethod, func() error {
		<-compacted
		return nil
	}))
	holder, w := acquire(t, lk, name), enqueue(t, lk, name)
	wantErr(t, lk.Break(testContext(t), name, &redlock.BreakOptions{Now: true}), nil)
	must(shared.client.Compact(testContext(t), must(shared.client.Put(testContext(t), "other", "")).Header.Revision, clientv3.WithCompactPhysical()))
	close(compacted)
	release(t, w.wins(t))
	await.True(t, testTimeout, "the holder learns of its loss", func() bool { return holder.Context().Err() != nil })
}

func TestOnlyLeasedChildrenCount(t *testing.T) {
	name := parallelLockName(t)
	lk := shared.locker(t)
	must(shared.client.Put(testContext(t), "redlock/"+name+"/data", "no lock"))
	inner := acquire(t, lk, name+"/42")
	acquire(t, lk, name)
	wantErr(t, lk.Break(testContext(t), name, &redlock.BreakOptions{Now: true}), nil)
	release(t, inner)
	shared.awaitKeys(t, name, 1)
}
