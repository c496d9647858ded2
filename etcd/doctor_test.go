package etcd

import (
	"context"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
)

// wantSpace checks the finding on the space of the only member.
func wantSpace(t *testing.T, lk *redlock.Locker, want backend.Severity, words string) {
	t.Helper()
	findings := must(lk.Doctor(testContext(t)))
	i := slices.IndexFunc(findings, func(f backend.Finding) bool { return f.Check == "space" })
	if i < 0 || findings[i].Severity != want || !strings.Contains(findings[i].Text+findings[i].Remedy, words) {
		t.Errorf("got %+v, want a finding on space that is %q and says %q", findings, want, words)
	}
}

func TestDoctorWarnsBeforeEtcdIsFull(t *testing.T) {
	inParallel(t)
	addr, trust, login := startSecureServer(t, "--quota-backend-bytes=4194304", "--backend-batch-limit=1")
	lk, app := closing(t, must(Open(t.Context(), "etcds://app:secret@"+addr, &redlock.Options{TLS: trust}))), login("app")
	wantSpace(t, lk, backend.SeverityOK, "of its quota of 4 MiB")
	root := login("root")
	await.True(t, testTimeout, "the history has used up most of the quota", func() bool {
		must(app.Put(testContext(t), "redlock/history", strings.Repeat("x", 100_000)))
		return must(root.Status(testContext(t), addr)).DbSize > 3<<20
	})
	wantSpace(t, lk, backend.SeverityWarning, "--auto-compaction-retention")
	config := clientv3.Config{Endpoints: []string{addr}, TLS: trust, Username: "app", Password: "secret"}
	wantSpace(t, lockerFrom(t, config), backend.SeverityWarning, "--auto-compaction-retention")
}

func TestDoctorAcceptsEtcdWithoutAQuota(t *testing.T) {
	inParallel(t)
	wantSpace(t, lockerAt(t, startSingleMember(t, "--quota-backend-bytes=-1").Addrs()...), backend.SeverityOK, "no quota")
}

// The dial options keep Doctor from reading the metrics.
func TestDoctorTakesTheQuotaFromTheStatus(t *testing.T) {
	inParallel(t)
	reporting := func(size, quota int64) *redlock.Locker {
		return lockerOf(t, storeAt(t, "etcd://"+shared.Addrs()[0], grpc.WithUnaryInterceptor(
			func(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
				err := invoke(ctx, method, request, reply, conn, o...)
				if status, is := reply.(*pb.StatusResponse); is {
					status.DbSize, status.DbSizeQuota = size, quota
				}
				return err
			})))
	}
	wantSpace(t, reporting(7<<30, 8<<30), backend.SeverityWarning, "87%")
	wantSpace(t, reporting(3<<30, 8<<30), backend.SeverityOK, "37%")
	wantSpace(t, reporting(3<<30, 0), backend.SeverityHint, "does not report")
}

// Some versions of etcd 3.6 give the status only to root.
func TestDoctorFindsTheSpaceWithoutAStatus(t *testing.T) {
	inParallel(t)
	s := shared.store(t)
	if f := s.checkSpace(testContext(t), s.members[0], nil); f.Severity != backend.SeverityOK || !strings.Contains(f.Text, "2048 MiB") {
		t.Errorf("got %+v", f)
	}
}

func TestDoctorBehindAGRPCProxyWithALogin(t *testing.T) {
	inParallel(t)
	cluster := startSingleMember(t)
	enableUsers(t, newClient(t, clientv3.Config{Endpoints: cluster.Addrs()}))
	proxy := must(cluster.StartProxy(testContext(t)))
	t.Cleanup(func() { _ = proxy.Stop() })
	through := func(options ...grpc.DialOption) *redlock.Locker {
		return lockerFrom(t, clientv3.Config{Endpoints: []string{proxy.Addr()}, Username: "app", Password: "secret", DialOptions: options})
	}
	wantBlamed := func(findings []backend.Finding, err error) {
		t.Helper()
		wantErr(t, err, lockerr.ErrUnfit)
		for _, f := range findings {
			if f.Err != nil && !strings.Contains(f.Remedy, "grpc-proxy") || strings.Contains(f.Remedy, "permission") {
				t.Errorf("got %+v", f)
			}
		}
	}
	// This is how a recent etcd answers behind a proxy: with the time that the lease has left.
	wantBlamed(through(forgeKeepAlives(func(a *pb.LeaseKeepAliveResponse) { a.TTL-- })).Doctor(testContext(t)))

	// The installed version is an old one if it renews a lease without a login.
	anonymous := newClient(t, clientv3.Config{Endpoints: cluster.Addrs()})
	_, refusal := anonymous.KeepAliveOnce(testContext(t), 1)
	findings, err := through().Doctor(testContext(t))
	if isAny(refusal, rpctypes.ErrUserEmpty) {
		wantBlamed(findings, err)
	} else {
		wantErr(t, err, nil)
	}
}
