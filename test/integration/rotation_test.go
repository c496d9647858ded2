package integration

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
)

func TestWaitersSurviveASecretThatChangesAfterThePassword(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	setPassword := func(to string) {
		rs.Text(0, "ACL", "SETUSER", "u", "on", "resetpass", ">"+to, "~*", "&*", "+@all")
		rs.sum(t, "CLIENT", "KILL", "USER", "u")
	}
	setPassword("first")
	var secret atomic.Pointer[string]
	secret.Store(new("first"))
	var fetches atomic.Int32
	secrets := redlock.NewAuthenticator(func(context.Context) (redlock.Credentials, error) {
		fetches.Add(1)
		return redlock.Credentials{User: "u", Password: *secret.Load()}, nil
	})
	openWith := func(connectWait time.Duration) *redlock.Locker {
		return openAsIs(t, []string{"redis://" + rs.Servers[0].Addr()},
			&redlock.Options{Authenticator: secrets, ConnectWait: connectWait, NodeTimeout: nodeTimeout, Logger: quiet})
	}
	lk := openWith(time.Minute)
	held := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	w := enqueue(t, lk, "x", redlock.AcquireOptions{})
	if n := fetches.Load(); n != 1 {
		t.Errorf("%d fetches before any refusal, want 1", n)
	}

	setPassword("second")
	await.True(t, patience, "the old secret is fetched several times", func() bool { return fetches.Load() > 5 })
	secret.Store(new("second"))
	awaitRecovery(t, lk)
	release(t, held)
	release(t, w.want(t))
	closeLocker(t, lk)

	impatient := openWith(4 * time.Second)
	release(t, mustAcquire(t, impatient, "x", nil))
	setPassword("third")
	began := time.Now()
	if _, err := impatient.Acquire(t.Context(), "x", nil); !errors.Is(err, redlock.ErrNotPermitted) || time.Since(began) < time.Second {
		t.Errorf("with a secret that stays wrong: got error %v after %v, want ErrNotPermitted after the grace period", err, time.Since(began))
	}
}
