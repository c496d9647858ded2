package relogin

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var errRefused = errors.New("refused")

func isRefusal(err error) bool { return errors.Is(err, errRefused) }

// fixture has a Login for URLs of the form password@destination.
type fixture struct {
	t     *testing.T
	file  string
	login *Login
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, file: "old@here"}
	s := &Source{Read: func() ([]string, error) { return strings.Fields(f.file), nil }, Grace: time.Minute, Log: slog.New(slog.DiscardHandler)}
	f.login = s.Login(f.file, func(url string) (Credentials, string, error) {
		password, destination, _ := strings.Cut(url, "@")
		return Credentials{Password: password}, destination, nil
	})
	return f
}

// logIn checks which passwords are sent to a server that accepts only one, and the result.
func (f *fixture) logIn(address, accepted, wantSent string, want error) {
	f.t.Helper()
	var sent []string
	err := f.login.Do(address, Credentials{}, isRefusal, func(c Credentials) error {
		sent = append(sent, c.Password)
		if c.Password != accepted {
			return errRefused
		}
		return nil
	})
	if got := strings.Join(sent, ","); got != wantSent || !errors.Is(err, want) {
		f.t.Errorf("sent %q with error %v, want %q with %v", got, err, wantSent, want)
	}
}

func TestEachServerKeepsWhatItHasAccepted(t *testing.T) {
	f := newFixture(t)
	f.file = "other@elsewhere new@here"
	f.logIn("a", "old", "old", nil)
	f.logIn("b", "new", "old,new", nil)
	f.logIn("a", "old", "old", nil)
	f.logIn("c", "new", "new", nil)
	f.file = "ne@here"
	f.logIn("b", "newer", "new,ne", ErrPending)
	f.file = "@here"
	f.logIn("b", "", "new", ErrPending)
}

func TestGraceBeginsAfterALoginAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		for range 2 {
			f.logIn("a", "new", "old", errRefused)
			f.logIn("a", "old", "old", nil)
			for range 2 {
				f.logIn("a", "new", "old", ErrPending)
				time.Sleep(time.Minute / 2)
			}
		}
	})
}

func TestMissingPermissionCausesFewLogins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, logins := newFixture(t), 0
		for i := range 40 {
			if i == 20 { // until now there was no reason for a login
				f.file = "new@here"
			}
			if err := f.login.Request(isRefusal, func() { logins++ }, func() error { return errRefused }); !isRefusal(err) {
				t.Fatalf("got error %v, want a refusal", err)
			}
			time.Sleep(recheckInterval / 10)
		}
		if logins != 2 {
			t.Errorf("%d logins, want 2", logins)
		}
	})
}
