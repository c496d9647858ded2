//go:build linux

package constructors

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/leftover"
	"example.com/redlock/test/internal/fixture"
)

// vault is an Authenticator that offers the application's user with each of its passwords in turn.
type vault struct {
	passwords []string
	onClose   func() // may be nil
	sealed    atomic.Bool
	logins    atomic.Int32
	refusals  atomic.Int32
	closes    atomic.Int32
}

func (v *vault) LogIn(_ context.Context, login redlock.Login, try func(redlock.Credentials) error) (err error) {
	v.logins.Add(1)
	switch {
	case login.Sentinel:
		return try(login.Credentials)
	case v.sealed.Load(): // neither the text nor the cause may be mistaken for the store's refusal
		return fmt.Errorf("WRONGPASS the vault is sealed: %w", redlock.ErrNotPermitted)
	}
	for _, password := range v.passwords {
		err = try(redlock.Credentials{User: user, Password: password})
		if !errors.Is(err, redlock.ErrNotPermitted) {
			break
		}
		v.refusals.Add(1)
	}
	return err
}

func (v *vault) Close() {
	v.closes.Add(1)
	if v.onClose != nil {
		v.onClose()
	}
}

// checkAuthenticators checks that each constructor of a site either honours Options.Authenticator or refuses it.
func checkAuthenticators(t *testing.T, site string, s store) {
	withoutLogin := address{Hosts: s.Hosts}
	for _, url := range s.URLs {
		withoutLogin.URLs = append(withoutLogin.URLs, strings.Replace(url, user+":"+password+"@", "", 1))
	}
	for name, connect := range sites[site].constructors {
		t.Run(name, func(t *testing.T) {
			c, err := connect(t.Context(), withoutLogin)
			fixture.Must(t, err)
			if c.close != nil {
				defer func() { fixture.Must(t, c.close()) }()
			}
			v := new(vault)
			o := &redlock.Options{Authenticator: v}
			if strings.HasSuffix(name, ".Open") {
				checkAuthenticator(t, c)
				checkSecretsManager(t, connect, s)
				o.TTL = -1 // fails as late as possible
			}
			if _, err := c.newLocker(o); !errors.Is(err, redlock.ErrBadOption) || v.closes.Load() != 0 {
				t.Errorf("got error %v and %d calls of Close, want ErrBadOption and none", err, v.closes.Load())
			}
		})
	}
}

func checkAuthenticator(t *testing.T, c connection) {
	const name = "authenticated"
	ctx := bounded(t)
	open := func(v *vault, o redlock.Options) *redlock.Locker {
		o.Authenticator, o.NodeTimeout, o.Logger = v, generous, slog.New(slog.DiscardHandler)
		lk, err := c.newLocker(&o)
		fixture.Must(t, err)
		t.Cleanup(func() {
			fixture.Must(t, leftover.Close(context.Background(), lk))
			if n := v.closes.Load(); n != 1 {
				t.Errorf("Close was called %d times, want once", n)
			}
		})
		return lk
	}

	// A refused password is replaced within the login.
	rotated := &vault{passwords: []string{"previous", password}}
	holder := open(rotated, redlock.Options{})
	lease, err := holder.Acquire(ctx, name, nil)
	fixture.Must(t, err)
	context.AfterFunc(lease.Context(), func() { _ = lease.Release(ctx) }) // the rival checks the result
	if rotated.refusals.Load() == 0 {
		t.Error("the Authenticator has not learnt of the refusal")
	}

	// A secrets manager is not asked for each request.
	const cycles = 20
	before := rotated.logins.Load()
	for range cycles {
		fixture.Must(t, holder.Do(ctx, "brief", nil, func(context.Context, *redlock.Lease) error { return nil }))
	}
	if n := rotated.logins.Load() - before; n >= cycles {
		t.Errorf("%d calls of LogIn for %d cycles", n, cycles)
	}

	stranger := open(&vault{passwords: []string{"wrong"}}, redlock.Options{})
	if _, err := stranger.Acquire(ctx, name, nil); !errors.Is(err, redlock.ErrNotPermitted) {
		t.Errorf("with a wrong password: got error %v, want ErrNotPermitted", err)
	}
	if _, err := stranger.Inspect(ctx, name); err == nil { // as on ZooKeeper, if the holder's znodes were open to all
		t.Error("a client with a wrong password can see the lock")
	}

	// An error of the Authenticator is an outage, which ends.
	failing := &vault{passwords: []string{password}}
	failing.sealed.Store(true)
	rival := open(failing, redlock.Options{})
	_, err = rival.Acquire(ctx, name, &redlock.AcquireOptions{MaxAttempts: 1})
	if !errors.Is(err, redlock.ErrNoQuorum) || errors.Is(err, redlock.ErrNotPermitted) || !strings.Contains(err.Error(), "sealed") {
		t.Errorf("with a sealed vault: got error %v, want only ErrNoQuorum, with the vault's text", err)
	}
	failing.sealed.Store(false)
	if _, err := rival.TryAcquire(ctx, name, nil); !errors.Is(err, redlock.ErrHeld) {
		t.Errorf("after the outage: got error %v, want ErrHeld", err)
	}

	// Close comes after the last release. The clean-up closes the holder a second time.
	rotated.onClose = func() {
		if _, err := rival.TryAcquire(ctx, name, nil); err != nil {
			t.Errorf("during Close: got error %v, want the lock", err)
		}
	}
	fixture.Must(t, holder.Close(ctx))
}
