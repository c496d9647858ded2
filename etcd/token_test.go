package etcd

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
)

// succession follows the holders of a name.
type succession struct {
	*redlock.Lease
	lk *redlock.Locker
}

// next checks that the next holder has a larger token, and that Inspect reports it.
func (s *succession) next(t *testing.T, later *redlock.Lease) {
	t.Helper()
	if seen := must(s.lk.Inspect(testContext(t), later.Name())).Token; later.Token() <= s.Token() || seen != later.Token() {
		t.Fatalf("token %d follows %d, and Inspect says %d", later.Token(), s.Token(), seen)
	}
	s.Lease = later
}

func TestTokensGrowBehindAResumedLease(t *testing.T) {
	name, lk := parallelLockName(t), shared.locker(t)
	s := succession{acquire(t, lk, name), lk}
	first := shared.keys(t, name).Kvs[0].Lease
	waiters := []waiter{enqueue(t, lk, name), enqueue(t, lk, name), enqueue(t, lk, name)}

	// The answer to the one write is lost.
	var writes atomic.Int32
	resuming := shared.locker(t, afterTxn(func(txn *pb.TxnRequest) error {
		if txn.Success[0].GetRequestPut() != nil && writes.Add(1) == 1 {
			return errNoAnswer
		}
		return nil
	}))
	s.next(t, must(resuming.Resume(testContext(t), must(s.Handle()), nil)))
	if writes.Load() != 1 {
		t.Errorf("Resume took %d writes", writes.Load())
	}
	await.True(t, testTimeout, "the handle's lease is revoked", func() bool { return shared.countLeases(t, first) == 0 })
	release(t, s.Lease)
	s.next(t, waiters[0].wins(t))

	// This one dies when it has written its key.
	dying := shared.locker(t, afterTxn(func(*pb.TxnRequest) error { return lockerr.ErrUnfit }))
	_, err := dying.Resume(testContext(t), must(s.Handle()), &redlock.AcquireOptions{TTL: time.Minute})
	wantErr(t, err, lockerr.ErrUnfit)
	if left := must(lk.Inspect(testContext(t), name)).Remaining; left <= time.Minute {
		t.Errorf("a Resume that failed has cut the lease to %v", left)
	}
	wantErr(t, lk.Break(testContext(t), name, &redlock.BreakOptions{Now: true}), nil)
	for _, w := range waiters[1:] {
		s.next(t, w.wins(t))
		release(t, s.Lease)
	}
}

func TestReadersJoinReadersWithOneWrite(t *testing.T) {
	name := parallelLockName(t)
	var writes atomic.Int32
	lk := shared.locker(t, before(func(*pb.TxnRequest) { writes.Add(1) }))
	for range 3 {
		must(lk.TryAcquire(testContext(t), name, &redlock.AcquireOptions{Mode: redlock.Shared}))
	}
	if writes.Load() != 3 {
		t.Errorf("three readers took %d writes", writes.Load())
	}
}

func TestWaiterObeysAHoldThatBeganBehindIt(t *testing.T) {
	name, b := parallelLockName(t), shared.harness().Open(t)
	t.Cleanup(func() { _ = b.Close(context.Background()) })
	holder := must(b.Acquire(testContext(t), contract.Request{Name: name, TTL: longTTL}))
	waiter := shared.store(t).newClaim(contract.Request{Name: name, TTL: longTTL}, func() {})
	defer waiter.Close()
	must(waiter.Try(testContext(t)))
	wantErr(t, holder.Keep(testContext(t), longTTL), nil)
	wantErr(t, holder.Release(testContext(t)), nil)
	await.True(t, testTimeout, "the waiter has seen the release", waiter.blocker.over)
	if turn := must(waiter.Try(testContext(t))); !turn.Wait.Kept {
		t.Fatalf("got %+v", turn)
	}
	if kv := shared.keys(t, name).Kvs[1]; kv.Lease != waiter.waiting.id {
		t.Errorf("the waiter has drawn a token before its turn: %v", kv)
	}
}

func TestReaderWinsWithOneWrite(t *testing.T) {
	name := parallelLockName(t)
	holder := acquire(t, shared.locker(t), name)
	var writes atomic.Int32
	s := shared.store(t, before(func(*pb.TxnRequest) { writes.Add(1) }))
	reader := s.newClaim(contract.Request{Name: name, TTL: longTTL, Mode: backend.Shared}, func() {})
	defer reader.Close()
	must(reader.Try(testContext(t)))
	release(t, holder)
	await.True(t, testTimeout, "the reader has seen the release", reader.blocker.over)
	writes.Store(0)
	if turn := must(reader.Try(testContext(t))); turn.Token == 0 || writes.Load() != 1 {
		t.Errorf("got %+v after %d writes", turn, writes.Load())
	}
}

func TestWaiterHasNoTokenBeforeItsWinningWrite(t *testing.T) {
	name, lk := parallelLockName(t), shared.locker(t)
	holder := acquire(t, lk, name)
	waiter := shared.store(t).newClaim(contract.Request{Name: name, TTL: longTTL}, func() {})
	defer waiter.Close()
	must(waiter.Try(testContext(t)))
	holder = must(lk.Resume(testContext(t), must(holder.Handle()), nil))
	release(t, holder)
	if s := must(lk.Inspect(testContext(t), name)); s.Token != 0 {
		t.Errorf("Inspect has the token %d after %d", s.Token, holder.Token())
	}
}
