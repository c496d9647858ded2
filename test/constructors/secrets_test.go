//go:build linux

package constructors

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/stage"
)

// uncached is an Authenticator that asks a secrets manager for the password at each login. The user is the URL's.
type uncached func(context.Context) (password string, err error)

func (ask uncached) LogIn(ctx context.Context, login redlock.Login, try func(redlock.Credentials) error) (err error) {
	c := login.Credentials
	if !login.Sentinel {
		if c.Password, err = ask(ctx); err != nil {
			return err
		}
	}
	return try(c)
}

func (uncached) Close() {}

// opener returns a Locker that is closed at the end of the test.
type opener func(*testing.T, redlock.Authenticator) *redlock.Locker

// checkSecretsManager checks that all stores treat a secrets manager in trouble alike.
func checkSecretsManager(t *testing.T, connect func(context.Context, address) (connection, error), s store) {
	onlyUser := address{Hosts: s.Hosts}
	for _, url := range s.URLs {
		onlyUser.URLs = append(onlyUser.URLs, strings.Replace(url, ":"+password+"@", "@", 1))
	}
	open := func(t *testing.T, a redlock.Authenticator) *redlock.Locker {
		c, err := connect(t.Context(), onlyUser)
		fixture.Must(t, err)
		lk, err := c.newLocker(&redlock.Options{Authenticator: a, ConnectWait: time.Minute, Logger: slog.New(slog.DiscardHandler)})
		fixture.Must(t, err)
		t.Cleanup(func() { fixture.Must(t, leftover.Close(context.Background(), lk)) })
		return lk
	}
	servers := max(len(s.Hosts), 1)
	checks := map[string]func(*testing.T){
		"down":  func(t *testing.T) { checkBackoff(t, open, servers, "", errors.New("sealed")) },
		"wrong": func(t *testing.T) { checkBackoff(t, open, servers, "wrong", nil) },
		"slow":  func(t *testing.T) { checkSlowManager(t, open) },
		"hung":  func(t *testing.T) { checkHungManager(t, open) },
	}
	sideBySide(t, checks, nil, func(t *testing.T, name string, _ func()) { checks[name](t) })
}

// checkBackoff makes many calls while the secrets manager gives a bad answer, and one after it has recovered.
func checkBackoff(t *testing.T, open opener, servers int, badPassword string, badErr error) {
	var asked atomic.Int32
	var recovered atomic.Bool
	lk, ctx := open(t, uncached(func(context.Context) (string, error) {
		if recovered.Load() {
			return password, nil
		}
		asked.Add(1)
		return badPassword, badErr
	})), bounded(t)
	const calls = 200
	began := time.Now()
	var callers sync.WaitGroup
	for range calls {
		callers.Go(func() {
			if _, err := lk.TryAcquire(ctx, t.Name(), &redlock.AcquireOptions{MaxAttempts: 1}); err == nil {
				t.Error("a call has succeeded")
			}
		})
		stage.Sleep(ctx, 5*time.Millisecond)
	}
	callers.Wait()
	took := time.Since(began)
	recovered.Store(true)
	if most := servers * (10 + int(took/(100*time.Millisecond))); int(asked.Load()) > most {
		t.Errorf("%d calls in %v have asked the secrets manager %d times, want at most %d", calls, took, asked.Load(), most)
	}
	await.Success(t, fixture.Patience, redlock.ErrNotPermitted, func() error { return lockBriefly(ctx, lk, t.Name()) })
}

func checkSlowManager(t *testing.T, open opener) {
	lk := open(t, uncached(func(ctx context.Context) (string, error) {
		stage.Sleep(ctx, 5*time.Second)
		return password, ctx.Err()
	}))
	fixture.Must(t, lockBriefly(bounded(t), lk, t.Name()))
}

func checkHungManager(t *testing.T, open opener) {
	asked := make(chan struct{})
	tell := sync.OnceFunc(func() { close(asked) })
	lk := open(t, uncached(func(ctx context.Context) (string, error) {
		tell()
		<-ctx.Done()
		return "", ctx.Err()
	}))
	// The first call is cancelled before any request has timed out.
	ctx, cancel := context.WithCancel(bounded(t))
	defer cancel()
	go func() {
		select {
		case <-asked:
			time.AfterFunc(200*time.Millisecond, cancel)
		case <-ctx.Done():
		}
	}()
	_, early := lk.Acquire(ctx, t.Name(), nil)
	_, waited := lk.Acquire(bounded(t), t.Name(), &redlock.AcquireOptions{TTL: 4 * time.Second, Wait: 2 * time.Second})
	_, late := lk.Acquire(bounded(t), t.Name(), &redlock.AcquireOptions{TTL: 4 * time.Second, MaxAttempts: 1})
	for _, err := range []error{early, waited, late} {
		if text := fmt.Sprint(err); !strings.Contains(text, "Authenticator") || strings.Contains(text, "unavailable") {
			t.Errorf("got error %v, want one that names the Authenticator instead of the store", err)
		}
	}
	if !errors.Is(late, redlock.ErrNoQuorum) {
		t.Errorf("got error %v, want ErrNoQuorum", late)
	}
}

func lockBriefly(ctx context.Context, lk *redlock.Locker, name string) error {
	return lk.Do(ctx, name, nil, func(context.Context, *redlock.Lease) error { return nil })
}
