package postgres

import (
	"errors"
	"testing"
)

func TestAnOutageGivesEachCauseOnce(t *testing.T) {
	const login = "failed to connect to `user=app database=shop`:"
	refused := func(address string) string {
		attempt := "\n\t" + address + " (db): dial error: dial tcp " + address + ": connect: connection refused"
		return login + attempt + attempt
	}
	for text, want := range map[string]string{
		"unexpected EOF": "unexpected EOF",
		login + " /run/pg/.s (/run/pg): dial error: dial unix /run/pg/.s: connect: no such file": "/run/pg/.s: no such file",
		"one; another":     "one; another",
		refused("[::1]:1"): "[::1]:1: connection refused",
		refused("a:1") + "; " + refused("b:1") + "; " + refused("c:1"):                       "3 hosts: connection refused",
		"a:1: a standby, or read-only; " + refused("b:1") + "; c:1: a standby, or read-only": "a:1, c:1: a standby, or read-only; b:1: connection refused",
		login + " a:1 (db): tls error: server refused TLS connection":                        "a:1: tls error: server refused TLS connection",
		"lookup a on 10.0.0.1:53: no such host; lookup b on 10.0.0.1:53: no such host":       "a, b: lookup: no such host",
		"lookup a: no nameserver has answered":                                               "a: lookup: no nameserver has answered",
		"FATAL: too many connections for role \"a\rb\u2028c\"":                               `FATAL: too many connections for role "a b c"`,
	} {
		if got := (outage{errors.New(text)}).Error(); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}
