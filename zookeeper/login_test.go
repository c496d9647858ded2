package zookeeper

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
)

// vault offers ann's old password, and then her new one.
type vault struct {
	sealed atomic.Bool
	logins atomic.Int32
	delay  time.Duration
}

func (v *vault) LogIn(_ context.Context, _ backend.Login, try func(backend.Credentials) error) error {
	v.logins.Add(1)
	<-time.After(v.delay)
	if v.sealed.Load() {
		return errors.New("the vault is sealed")
	}
	if err := try(backend.Credentials{User: "ann", Password: "old"}); !errors.Is(err, lockerr.ErrNotPermitted) {
		return err
	}
	return try(backend.Credentials{User: "ann", Password: "new"})
}

func (*vault) Close() {}

// newVaultSetup returns a client that holds a lease. The lock "rotated" admits only ann's new password.
func newVaultSetup(t *testing.T) (*aclSetup, *vault, client, contract.Lease) {
	s, v := newACLSetup(t, anyone), new(vault)
	_, err := s.admin.Create(s.base+"/rotated", nil, 0, zk.DigestACL(zk.PermAll, "ann", "new"))
	s.want(err, nil)
	c := s.open(cluster.URL()+s.base, redlock.Options{Authenticator: v})
	return s, v, c, s.hold(c, job(lasting))
}

func TestRenewalsNeedNoAuthenticatorAfterAnUnrelatedRefusal(t *testing.T) {
	s, v, c, lease := newVaultSetup(t)
	v.sealed.Store(true)
	if err := c.Break(s.ctx, "rotated", true); err == nil {
		t.Fatal("the old password was not refused")
	}
	s.want(lease.Extend(s.ctx), nil)
}

func TestConcurrentCallersShareTheFirstLogin(t *testing.T) {
	s, v := newACLSetup(t, anyone), new(vault)
	c := s.open(cluster.URL()+s.base, redlock.Options{Authenticator: v})
	var callers sync.WaitGroup
	for i := range 30 {
		callers.Go(func() {
			if _, err := c.Acquire(s.ctx, contract.Request{Name: fmt.Sprint(i), TTL: lasting}); err != nil {
				t.Error(err)
			}
		})
	}
	callers.Wait()
	if n := v.logins.Load(); n > 5 { // the first lock also opens a session to verify the servers
		t.Errorf("%d calls of LogIn for 30 callers", n)
	}
}

func TestConcurrentCallersShareAFailedLogin(t *testing.T) {
	s, v := newACLSetup(t, anyone), &vault{delay: 200 * time.Millisecond}
	v.sealed.Store(true)
	c := s.open(cluster.URL()+s.base, redlock.Options{Authenticator: v})
	user, err := c.store.useAnySession(lasting)
	s.want(err, nil)
	defer user.leave()
	const n = 30
	var callers sync.WaitGroup
	for range n {
		callers.Go(func() { _ = user.logInFirst() })
	}
	callers.Wait()
	if logins := v.logins.Load(); logins >= n/2 {
		t.Errorf("%d calls of LogIn for %d callers", logins, n)
	}
	v.sealed.Store(false)
	s.hold(c, job(lasting))
}

// The session has both passwords, so a slow caller succeeds with the first that it tries.
func TestTheOldPasswordDoesNotReplaceTheNewOne(t *testing.T) {
	s, _, c, _ := newVaultSetup(t)
	s.hold(c, contract.Request{Name: "rotated", TTL: lasting})
	answer := zk.ErrNoAuth
	s.want(c.session(lasting).withLogin(func() (err error) {
		err, answer = answer, nil
		return err
	}), nil)
	if accepted := c.store.accepted.Load(); accepted.Password != "new" {
		t.Errorf("the other sessions would add the password %q", accepted.Password)
	}
}

func TestAllSessionsGetANewPassword(t *testing.T) {
	s, _, c, _ := newVaultSetup(t)
	s.hold(c, contract.Request{Name: "rotated", TTL: lasting / 2})
	s.hold(c, contract.Request{Name: "later", TTL: lasting})
	s.refused(s.as("ann:new@"), contract.Request{Name: "later", TTL: lasting}, lockerr.ErrHeld)
}

// secondLinkBreaks closes the second link of a session just before its first request is written.
type secondLinkBreaks struct {
	briefSupervisor
	latest atomic.Pointer[link]
	links  atomic.Int32
}

func (b *secondLinkBreaks) watch(l *link) (stop func()) {
	if b.latest.Swap(l) != l && b.links.Add(1) == 2 {
		_ = l.Conn.Close()
	}
	return func() {}
}

func TestSessionSurvivesALinkThatBreaksWhileTheLoginIsRepeated(t *testing.T) {
	s, supervisor := parallelSetup(t), new(secondLinkBreaks)
	z, err := newSession(s.ctx, s.client().store.ensemble, cluster.Addrs(), lasting, supervisor)
	s.want(err, nil)
	var running sync.WaitGroup
	running.Go(z.run)
	defer z.end(lockerr.ErrClosed)
	s.want(z.logIn(backend.Credentials{User: "ann", Password: "new"}), nil)

	z.route.cut()
	await.True(t, testTimeout, "a third link is up", func() bool { return supervisor.links.Load() >= 3 })
	_, _, err = z.conn.Exists("/")
	s.want(err, nil)
	z.end(lockerr.ErrClosed)
	running.Wait()
}
