package login

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"example.com/redlock/backend"
)

type tryFunc = func(backend.Credentials) error

type authenticator func(try tryFunc) error

func (a authenticator) LogIn(_ context.Context, _ backend.Login, try tryFunc) error { return a(try) }

func (authenticator) Close() {}

func TestResultFollowsTheServer(t *testing.T) {
	right, wrong := backend.Credentials{Password: "right"}, backend.Credentials{}
	errRefused, errOwn, errOutage := errors.New("refused"), errors.New("own"), errors.New("outage")
	for name, c := range map[string]struct {
		logIn authenticator
		tries int
		want  error
	}{
		"no try":                   {func(tryFunc) error { return nil }, 0, errOutage},
		"a swallowed refusal":      {func(try tryFunc) error { _ = try(wrong); return nil }, 1, errOutage},
		"a replaced refusal":       {func(try tryFunc) error { _ = try(wrong); return errOwn }, 1, errOutage},
		"a wrapped refusal":        {func(try tryFunc) error { return fmt.Errorf("vault: %w", try(wrong)) }, 1, errRefused},
		"an error after a success": {func(try tryFunc) error { _ = try(right); return errOwn }, 1, nil},
		"a try after a success":    {func(try tryFunc) error { _ = try(right); return try(wrong) }, 1, nil},
	} {
		tries := 0
		try := func(c backend.Credentials) error {
			tries++
			if c != right {
				return errRefused
			}
			return nil
		}
		err := new(Caller).Run(t.Context(), c.logIn, backend.Login{}, try, func(error) bool { return true }, func(error) error { return errOutage })
		if err != c.want || tries != c.tries {
			t.Errorf("%s: got error %v after %d tries, want %v after %d", name, err, tries, c.want, c.tries)
		}
	}
}
