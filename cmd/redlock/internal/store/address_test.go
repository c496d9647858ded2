package store

import (
	"strings"
	"testing"
)

func TestAnAddressHasNoSecret(t *testing.T) {
	const hidden = "(not shown"
	for url, want := range map[string]string{
		"h:6379":                     "h:6379",
		":SECRET@h:6379":             "h:6379",
		"rediss://u:SE@C&RET@h:1/2":  "rediss://h:1/2",
		"unix://:SECRET@/run/r.sock": "unix:///run/r.sock",
		"redis+sentinel://a,b/m?sentinel_password=SECRET": "redis+sentinel://a,b/m",
		"postgres://h/db?pass%77ord=SECRET":               "postgres://h/db",
		"postgres://h/db&password=SECRET":                 "postgres://h/db",
		"host=h password=SECRET":                          "host=h password=" + Placeholder,
		"redis://:SECRET&password=x@h":                    hidden,
		"postgres://h/db?password=a@SECRET":               hidden,
		":SECRET://x@h":                                   hidden,
	} {
		got := Address(url)
		if got != want && !(want == hidden && strings.HasPrefix(got, hidden)) {
			t.Errorf("%s: got %q, want %q", url, got, want)
		}
	}
}
