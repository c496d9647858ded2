package redlock_test

import (
	"errors"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/driver"
)

// keptOpen is an Authenticator that must not be closed.
type keptOpen struct {
	redlock.Authenticator
	t *testing.T
}

func (k keptOpen) Close() { k.t.Error("the Authenticator was closed") }

func TestReconfigureLeavesTheAuthenticatorOpen(t *testing.T) {
	o := &redlock.Options{Authenticator: keptOpen{t: t}, Quorum: 2} // fails after the nodes have been opened
	if _, err := redlock.Reconfigure(t.Context(), []string{"127.0.0.1:1"}, o, []string{"127.0.0.1:2"}); !errors.Is(err, redlock.ErrBadOption) {
		t.Errorf("got error %v, want ErrBadOption", err)
	}
}

func TestAnAuthenticatorNeedsAFunction(t *testing.T) {
	a := redlock.NewAuthenticator(nil)
	_, ofOpen := redlock.Open(t.Context(), []string{"127.0.0.1:1"}, &redlock.Options{Authenticator: a})
	_, ofDriver := driver.Configure(&redlock.Options{Authenticator: a})
	for i, err := range []error{ofOpen, ofDriver} {
		if !errors.Is(err, redlock.ErrBadOption) {
			t.Errorf("constructor %d: got error %v, want ErrBadOption", i, err)
		}
	}
}
