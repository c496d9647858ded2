package etcd

import (
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/certs"
)

func TestURLs(t *testing.T) {
	c := must(driver.Configure(&redlock.Options{Namespace: "ns"}))
	for url, want := range map[string]string{
		"etcd://a":                       "etcd://a:2379 ns/ ",
		"etcds://u:p%2F,@a:1,[::1],b:2/": "etcds://a:1,[::1]:2379,b:2 ns/ p/,",
		"etcd://a?prefix=/locks/":        "etcd://a:2379 /locks/ ",
		"etcd://a?prefix=":               "etcd://a:2379  ",
	} {
		target, err := parseURL(url, c)
		if got := target.name + " " + target.prefix + " " + target.identity.Password; err != nil || got != want {
			t.Errorf("%s is %q, %v", url, got, err)
		}
	}
	for _, url := range []string{
		"", "http://u:secret@a", "etcd://", "etcd://a,", "etcd://a,a:2379", "etcd://a:0", "etcd://a:99999", "etcd://a/secret", "etcd://secret@a",
		"etcd://u:secret", "etcd://u:secret/@a", "etcd://u:secret%@a", "etcd://u:1#secret@a", "etcd://a?secret=1", "etcd://a?prefix=a&prefix=b",
	} {
		if _, err := parseURL(url, c); !errors.Is(err, lockerr.ErrBadOption) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got error %v", url, err)
		}
	}
	_, err := Open(t.Context(), "etcd://a", &redlock.Options{TLS: &tls.Config{}})
	wantErr(t, err, lockerr.ErrBadOption)
	_, err = New(clientv3.Config{Endpoints: []string{""}}, nil) // as from splitting an unset variable
	wantErr(t, err, lockerr.ErrBadOption)
	_, err = New(clientv3.Config{}, nil)
	wantErr(t, err, lockerr.ErrBadOption)
	if strings.Contains(err.Error(), "TLS") {
		t.Errorf("got %q, want it to blame only the missing endpoints", err)
	}
}

// startSecureServer starts a server that wants TLS and a login.
func startSecureServer(t *testing.T, args ...string) (addr string, trust *tls.Config, login func(user string) *clientv3.Client) {
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	cluster := startSingleMember(t, append(args, "--cert-file", pair.Cert, "--key-file", pair.Key)...)
	trust = &tls.Config{RootCAs: ca.Pool(t)}
	login = func(user string) *clientv3.Client {
		return newClient(t, clientv3.Config{Endpoints: cluster.Addrs(), TLS: trust, Username: user, Password: "secret"})
	}
	enableUsers(t, login(""))
	return cluster.Addrs()[0], trust, login
}

// enableUsers makes a login necessary. The users are root and app, which has the rights of README.md.
func enableUsers(t *testing.T, admin *clientv3.Client) {
	ctx := testContext(t)
	for _, user := range []string{"root", "app"} {
		must(admin.UserAdd(ctx, user, "secret"))
		must(admin.RoleAdd(ctx, user))
		must(admin.UserGrantRole(ctx, user, user))
	}
	must(admin.RoleGrantPermission(ctx, "app", "redlock/", "redlock0", clientv3.PermissionType(clientv3.PermReadWrite)))
	must(admin.AuthEnable(ctx))
}

// TestWaysIntoEtcd, in test/constructors, tries each way to log in, but only with the calls that a lock needs.
func TestEveryCallUsesTheLogin(t *testing.T) {
	name := parallelLockName(t)
	addr, trust, login := startSecureServer(t)
	o := &redlock.Options{TLS: trust, TTL: longTTL}
	use := func(lk *redlock.Locker) {
		holder, w := acquire(t, lk, name), enqueue(t, lk, name)
		wantErr(t, holder.Extend(testContext(t)), nil)
		release(t, must(lk.Resume(testContext(t), must(holder.Handle()), nil)))
		release(t, w.wins(t))
		must(lk.List(testContext(t), ""))
		must(lk.Doctor(testContext(t)))
		wantErr(t, lk.Ping(testContext(t)), nil)
	}
	lk := closing(t, must(Open(t.Context(), "etcds://app:secret@"+addr, o)))
	use(lk)
	must(login("root").UserChangePassword(testContext(t), "app", "secret")) // ends every login of app
	use(lk)

	use(lockerFrom(t, clientv3.Config{Endpoints: []string{addr}, TLS: o.TLS, Username: "app", Password: "secret"}))

	for _, url := range []string{addr, "app:secretly@" + addr, "app:secret@" + addr + "?prefix=other/"} {
		lk := closing(t, must(Open(t.Context(), "etcds://"+url, o)))
		_, err := lk.Acquire(testContext(t), name, nil)
		if wantErr(t, err, lockerr.ErrNotPermitted); strings.Contains(err.Error(), "secret") {
			t.Errorf("the password is in %v", err)
		}
		_, err = lk.Doctor(testContext(t))
		wantErr(t, err, lockerr.ErrNotPermitted)
		wantErr(t, lk.Ping(testContext(t)), lockerr.ErrNotPermitted)
	}
}
