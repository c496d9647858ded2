package login

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
)

const (
	grace      = time.Minute
	fetchTakes = time.Millisecond
)

var errRefused = lockerr.ErrNotPermitted

// manager is a secrets manager, with the Authenticator that asks it.
type manager struct {
	t             *testing.T
	authenticator backend.Authenticator
	login         backend.Login

	password string
	err      error
	fetches  int
}

func withManager(t *testing.T, test func(*manager)) {
	synctest.Test(t, func(t *testing.T) {
		m := &manager{t: t, password: "old"}
		m.authenticator = NewFetcher(func(ctx context.Context) (backend.Credentials, error) {
			m.fetches++
			time.Sleep(fetchTakes)
			return backend.Credentials{Password: m.password}, errors.Join(m.err, ctx.Err())
		})
		test(m)
	})
}

// logIn checks which passwords are sent to a server that accepts only one, and the result.
func (m *manager) logIn(address, accepted, wantSent string, want error) {
	m.t.Helper()
	time.Sleep(time.Millisecond)
	var sent []string
	l := m.login
	l.Address = address
	err := m.authenticator.LogIn(WithConnectWait(m.t.Context(), grace+timeToSeeRefusal), l, func(c backend.Credentials) error {
		sent = append(sent, c.Password)
		if c.Password != accepted {
			return errRefused
		}
		return nil
	})
	if got := strings.Join(sent, ","); got != wantSent || !errors.Is(err, want) {
		m.t.Errorf("sent %q with error %v, want %q with %v", got, err, wantSent, want)
	}
}

func (m *manager) wantFetches(want int) {
	m.t.Helper()
	if m.fetches != want {
		m.t.Errorf("%d fetches, want %d", m.fetches, want)
	}
}

func TestEachServerKeepsItsSecretUntilThatIsRefused(t *testing.T) {
	withManager(t, func(m *manager) {
		m.logIn("a", "old", "old", nil)
		m.password = "new"
		m.logIn("b", "new", "old,new", nil)
		m.err = errDown
		m.logIn("a", "old", "old", nil)
		m.logIn("c", "new", "new", nil)
		m.wantFetches(2)

		m.logIn("a", "new", "old", errDown)
		m.password, m.err = "", nil
		m.logIn("a", "", "old", errNoPassword)
	})
}

func TestConcurrentLoginsShareAFetch(t *testing.T) {
	withManager(t, func(m *manager) {
		for i, sent := range []string{"old", "old,new"} {
			var logins sync.WaitGroup
			for range 20 {
				logins.Go(func() { m.logIn("a", m.password, sent, nil) })
			}
			logins.Wait()
			m.wantFetches(i + 1)
			m.password = "new"
		}
	})
}

func TestALoginThatGivesUpFailsNoOther(t *testing.T) {
	withManager(t, func(m *manager) {
		ctx, cancel := context.WithTimeout(m.t.Context(), fetchTakes)
		defer cancel()
		go func() {
			time.Sleep(fetchTakes / 2)
			_ = m.authenticator.LogIn(ctx, m.login, nil)
		}()
		m.logIn("a", "old", "old", nil)
		m.wantFetches(2)
	})
}

func TestASecretThatIsWrongFromTheStartFailsAtOnce(t *testing.T) {
	withManager(t, func(m *manager) {
		m.logIn("a", "new", "old", errRefused)
		m.wantFetches(1)
	})
}

func TestGraceBeginsAfterALoginAndEnds(t *testing.T) {
	withManager(t, func(m *manager) {
		for range 2 {
			m.logIn("a", "old", "old", nil)
			for range 2 {
				m.logIn("a", "new", "old", ErrPending)
				time.Sleep(grace / 2)
			}
			for range 2 {
				m.logIn("a", "new", "old", errRefused)
				time.Sleep(2 * grace)
			}
		}
	})
}

func TestEachRotationGetsItsOwnGrace(t *testing.T) {
	withManager(t, func(m *manager) {
		m.logIn("a", "old", "old", nil)
		for _, next := range []string{"second", "third", "fourth"} {
			last := m.password
			m.logIn("a", next, last, ErrPending)
			time.Sleep(grace * 3 / 4)
			m.logIn("a", next, last, ErrPending)
			m.password = next
			m.logIn("a", next, last+","+next, nil)
		}
	})
}

// On ZooKeeper, an ACL may forbid one lock while others work.
func TestSuccessesDoNotProlongTheGrace(t *testing.T) {
	withManager(t, func(m *manager) {
		for _, want := range []error{ErrPending, ErrPending, errRefused, errRefused} {
			m.logIn("a", "old", "old", nil)
			m.logIn("a", "other", "old", want)
			time.Sleep(grace / 2)
		}
	})
}

func TestUnverifiedLoginChangesNothing(t *testing.T) {
	withManager(t, func(m *manager) {
		unverified := func(accepted, wantSent string, want error) {
			m.login.Unverified = true
			m.logIn("a", accepted, wantSent, want)
			m.login.Unverified = false
		}
		unverified("old", "old", nil)
		m.logIn("a", "new", "old", errRefused) // not accepted

		m.logIn("a", "old", "old", nil)
		unverified("new", "old", errRefused)
		time.Sleep(time.Hour)
		m.logIn("a", "new", "old", ErrPending) // the grace had not begun

		m.password = "new"
		unverified("new", "old,new", nil)
		m.logIn("a", "old", "old", nil) // not adopted
	})
}

func TestSentinelsNeverGetTheSecret(t *testing.T) {
	withManager(t, func(m *manager) {
		m.login = backend.Login{Sentinel: true, Credentials: backend.Credentials{Password: "own"}}
		m.logIn("a", "old", "own", errRefused)
		m.wantFetches(0)
	})
}

func TestAnEmptyPasswordIsNeverKept(t *testing.T) {
	withManager(t, func(m *manager) {
		m.password = ""
		m.logIn("a", "", "", errNoPassword)
		m.password = "old"
		m.logIn("a", "old", "old", nil)
	})
}

func TestEachLockerHasItsOwnGrace(t *testing.T) {
	withManager(t, func(m *manager) {
		m.logIn("a", "old", "old", nil)
		impatient := WithConnectWait(m.t.Context(), time.Second)
		for _, want := range []error{ErrPending, errRefused} {
			err := m.authenticator.LogIn(impatient, backend.Login{Address: "a"}, func(backend.Credentials) error { return errRefused })
			if err != want {
				m.t.Errorf("got error %v, want %v", err, want)
			}
			time.Sleep(time.Second)
			m.logIn("a", "new", "old", ErrPending)
		}
	})
}
