package etcd

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/need"
)

// saveSnapshot returns the path of a new snapshot.
func saveSnapshot(t *testing.T, root *clientv3.Client) string {
	snapshot := must(root.Snapshot(testContext(t)))
	defer snapshot.Close()
	path := filepath.Join(t.TempDir(), "snapshot")
	wantErr(t, os.WriteFile(path, must(io.ReadAll(snapshot)), 0o600), nil)
	return path
}

// Faults: F140.
func TestHoldersLogInAgainAfterARestore(t *testing.T) {
	need.Installed(t, need.Etcdctl)
	inParallel(t)
	cluster := startSingleMember(t)
	config := clientv3.Config{Endpoints: cluster.Addrs()}
	admin := newClient(t, config)
	for range 200 { // the restored cluster must not reach the Raft index of the logins during the test
		must(admin.Put(testContext(t), "other", ""))
	}
	enableUsers(t, admin)
	config.Username, config.Password = "app", "secret"
	o := &redlock.Options{TTL: longTTL, NodeTimeout: time.Second}
	holders := map[string]*redlock.Lease{
		"Open": acquire(t, closing(t, must(Open(t.Context(), "etcd://app:secret@"+cluster.Addrs()[0], o))), "open"),
		"New":  acquire(t, closing(t, must(New(config, o))), "new"),
	}
	config.Username = "root"
	wantErr(t, cluster.Restore(testContext(t), saveSnapshot(t, newClient(t, config))), nil)
	for constructor, holder := range holders {
		t.Run(constructor, func(t *testing.T) {
			t.Parallel()
			await.True(t, testTimeout, "the lease is renewed on the restored cluster", func() bool { return holder.Extend(testContext(t)) == nil })
			release(t, holder)
		})
	}
}

func TestAMemberThatStallsCausesNoLogin(t *testing.T) {
	inParallel(t)
	cluster := startSingleMember(t)
	enableUsers(t, newClient(t, clientv3.Config{Endpoints: cluster.Addrs()}))
	var logins atomic.Int32
	s := storeAt(t, "etcd://app:secret@"+cluster.Addrs()[0], before(func(*pb.AuthenticateRequest) { logins.Add(1) }))
	holder := acquire(t, lockerOf(t, s), "job")
	l := must(s.current.get(testContext(t)))

	wantErr(t, cluster.Members[0].Freeze(), nil)
	for range 2 {
		await.True(t, testTimeout, "a request times out", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 2*tokenLag)
			defer cancel()
			return isAny(s.Ping(ctx), context.DeadlineExceeded)
		})
	}
	wantErr(t, cluster.Members[0].Thaw(), nil)
	await.True(t, testTimeout, "the check of the token has ended", func() bool { return !l.checkingToken.Load() })
	release(t, holder)
	if logins.Load() != 1 {
		t.Errorf("got %d logins, want only the first", logins.Load())
	}
}
