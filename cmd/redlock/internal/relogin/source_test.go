package relogin

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"example.com/redlock"
)

var errRefused = redlock.ErrNotPermitted

// fixture has a Source for URLs of the form password@destination.
type fixture struct {
	t      *testing.T
	file   string
	source *Source
	login  redlock.Login
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, file: "old@here"}
	f.source = &Source{Read: func() ([]string, error) { return strings.Fields(f.file), nil }, Log: slog.New(slog.DiscardHandler)}
	f.login = redlock.Login{URL: f.file, Credentials: redlock.Credentials{Password: "old"}}
	f.login.CredentialsIn = func(url string) (redlock.Credentials, bool) {
		password, destination, _ := strings.Cut(url, "@")
		return redlock.Credentials{Password: password}, destination == "here"
	}
	return f
}

// logIn checks which passwords are sent to a server that accepts only one, and the result.
func (f *fixture) logIn(address, accepted, wantSent string, want error) {
	f.t.Helper()
	var sent []string
	f.login.Address = address
	err := f.source.LogIn(f.t.Context(), f.login, func(c redlock.Credentials) error {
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

func TestSentinelsAndOtherURLsNeverGetANewPassword(t *testing.T) {
	f := newFixture(t)
	f.file = "new@here"
	f.logIn("a", "new", "old,new", nil)
	f.login.Sentinel = true
	f.logIn("b", "old", "old", nil)
	f.login.Sentinel = false
	f.login.URL = "old@elsewhere"
	f.logIn("c", "old", "old", nil)
}
