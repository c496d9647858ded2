package tlshost

import (
	"crypto/tls"
	"errors"
	"testing"
)

func TestVerifyConnectionIsToldTheHost(t *testing.T) {
	config := &tls.Config{VerifyConnection: func(s tls.ConnectionState) error { return errors.New(s.ServerName) }}
	for address, want := range map[string]string{"[::1]:1": "::1", "db:1": "db"} {
		if got := For(address, config).VerifyConnection(tls.ConnectionState{}); got.Error() != want {
			t.Errorf("%s is verified as %q", address, got)
		}
	}
}
