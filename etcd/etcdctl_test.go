package etcd

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/need"
)

func TestEtcdctlSharesOurQueue(t *testing.T) {
	need.Installed(t, need.Etcdctl)
	name := parallelLockName(t)
	lk := shared.locker(t)
	first := acquire(t, lk, name)

	// etcdctl prints its key when it has the lock, and holds it until it is interrupted.
	out := must(os.Create(filepath.Join(t.TempDir(), "out")))
	defer out.Close()
	holds := func() bool { return must(out.Stat()).Size() > 0 }
	cmd := exec.CommandContext(testContext(t), "etcdctl", "--endpoints", shared.Addrs()[0], "--dial-timeout=30s", "lock", "--ttl=60", "redlock/"+name)
	cmd.Stdout, cmd.Env = out, []string{"ETCDCTL_API=3"}
	wantErr(t, cmd.Start(), nil)
	shared.awaitKeys(t, name, 2)
	third := enqueue(t, lk, name)
	first = must(lk.Resume(testContext(t), must(first.Handle()), nil))
	if s := must(lk.Inspect(testContext(t), name)); holds() || s.Waiting != 2 {
		t.Fatalf("etcdctl does not wait: %+v", s)
	}

	release(t, first)
	await.True(t, testTimeout, "etcdctl has the lock", holds)
	wantErr(t, lk.Break(testContext(t), name, &redlock.BreakOptions{Now: true}), lockerr.ErrForeignKey)
	if s := must(lk.Inspect(testContext(t), name)); !s.Foreign || len(third) > 0 {
		t.Fatalf("we do not wait: %+v", s)
	}
	wantErr(t, cmd.Process.Signal(os.Interrupt), nil)
	wantErr(t, cmd.Wait(), nil)
	if got := third.wins(t).Token(); got <= first.Token() {
		t.Errorf("token %d follows %d", got, first.Token())
	}
}

func mutex(t testing.TB, key string) *concurrency.Mutex {
	session := must(concurrency.NewSession(shared.client))
	t.Cleanup(func() { _ = session.Close() })
	return concurrency.NewMutex(session, key)
}

func TestMutexObeysReadersAndMinHolds(t *testing.T) {
	name := parallelLockName(t)
	lk, m := shared.locker(t), mutex(t, "redlock/"+name)
	sharing := &redlock.AcquireOptions{Mode: redlock.Shared}
	reader := must(lk.Acquire(testContext(t), name, sharing))
	wantErr(t, m.TryLock(testContext(t)), concurrency.ErrLocked)
	release(t, reader)
	release(t, must(lk.Acquire(testContext(t), name, &redlock.AcquireOptions{MinHold: longTTL})))
	wantErr(t, m.TryLock(testContext(t)), concurrency.ErrLocked)
	wantErr(t, lk.Break(testContext(t), name, nil), nil)
	wantErr(t, m.TryLock(testContext(t)), nil)
	_, err := lk.TryAcquire(testContext(t), name, sharing)
	wantErr(t, err, lockerr.ErrHeld)
}

func TestNewWithPrefixSharesTheKeysOfMutex(t *testing.T) {
	name := parallelLockName(t)
	for _, prefix := range []string{"/locks/", ""} {
		lk := closing(t, must(NewWithPrefix(clientv3.Config{Endpoints: shared.Addrs()}, prefix, &redlock.Options{Namespace: "unused", TTL: longTTL})))
		m := mutex(t, prefix+name)
		wantErr(t, m.Lock(testContext(t)), nil)
		w := enqueue(t, lk, name)
		wantErr(t, m.Unlock(testContext(t)), nil)
		holder := w.wins(t)
		wantErr(t, m.TryLock(testContext(t)), concurrency.ErrLocked)
		release(t, holder)
		wantErr(t, m.TryLock(testContext(t)), nil)
	}
}

// BenchmarkCycle takes turns, so that a busy machine slows both alike.
func BenchmarkCycle(b *testing.B) {
	need.Installed(b, need.Etcd)
	ctx := context.Background()
	lk, m := closing(b, must(Open(ctx, shared.URL(), nil))), mutex(b, "redlock/theirs")
	var ours time.Duration
	for b.Loop() {
		begun := time.Now()
		wantErr(b, must(lk.Acquire(ctx, "ours", nil)).Release(ctx), nil)
		ours += time.Since(begun)
		wantErr(b, m.Lock(ctx), nil)
		wantErr(b, m.Unlock(ctx), nil)
	}
	b.ReportMetric(float64(b.Elapsed()-ours)/float64(ours), "x-Mutex")
}
