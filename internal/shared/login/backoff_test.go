package login

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

var errDown = errors.New("down")

// run logs in at a server that answers each try with answer.
func run(ctx context.Context, c *Caller, a backend.Authenticator, address string, answer error) error {
	return c.Run(ctx, a, backend.Login{Address: address}, func(backend.Credentials) error { return answer }, isRefusal,
		func(err error) error { return err })
}

func passOn(try tryFunc) error { return try(backend.Credentials{}) }

func TestCallsInTroubleDependOnlyOnTime(t *testing.T) {
	for name, c := range map[string]struct {
		logIn authenticator
		want  error
	}{
		"a failure": {func(tryFunc) error { return errDown }, errDown},
		"a refusal": {passOn, lockerr.ErrNotPermitted},
	} {
		synctest.Test(t, func(t *testing.T) {
			caller, calls := new(Caller), 0
			counted := authenticator(func(try tryFunc) error { calls++; return c.logIn(try) })
			for range time.Minute / time.Millisecond {
				if err := run(t.Context(), caller, counted, "a", lockerr.ErrNotPermitted); err != c.want {
					t.Fatalf("%s: got error %v, want %v", name, err, c.want)
				}
				time.Sleep(time.Millisecond)
			}
			if calls < 30 || calls > 50 {
				t.Errorf("%s: %d calls in a minute, want 30 to 50", name, calls)
			}
			if err := run(t.Context(), caller, authenticator(passOn), "b", nil); err != nil {
				t.Errorf("%s: got error %v at another server", name, err)
			}
			time.Sleep(maxBackoff)
			for range 2 {
				if err := run(t.Context(), caller, authenticator(passOn), "a", nil); err != nil {
					t.Errorf("%s: got error %v after the recovery", name, err)
				}
			}
		})
	}
}

// A holder must reach a restarted server at its own pace.
func TestOnlyTheAuthenticatorsTroubleCausesABackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caller := new(Caller)
		cancelled, cancel := context.WithCancel(t.Context())
		cancel()
		_ = run(cancelled, caller, authenticator(func(tryFunc) error { return context.Canceled }), "a", nil)
		for _, answer := range []error{errDown, nil} {
			if err := run(t.Context(), caller, authenticator(passOn), "a", answer); err != answer {
				t.Errorf("got error %v, want %v", err, answer)
			}
		}
	})
}

func TestOnlyTimeInTheAuthenticatorIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caller := new(Caller)
		after := func(d time.Duration, want bool) {
			t.Helper()
			time.Sleep(d)
			if got := caller.Stalled(); got != want {
				t.Errorf("Stalled() = %v, want %v", got, want)
			}
		}
		logIn := authenticator(func(try tryFunc) error {
			after(minStall/2, false)
			after(minStall, true)
			_ = passOn(try)
			after(timeout, true)
			return context.DeadlineExceeded
		})
		try := func(backend.Credentials) error { after(time.Second, false); return lockerr.ErrNotPermitted }
		if err := caller.Run(t.Context(), logIn, backend.Login{}, try, isRefusal, func(err error) error { return err }); err != ErrStalled {
			t.Errorf("got error %v, want ErrStalled", err)
		}
		after(time.Second, false)
	})
}
