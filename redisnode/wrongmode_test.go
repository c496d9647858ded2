package redisnode

import (
	"context"
	"crypto/tls"
	"strings"
	"testing"
)

// The hook may speak TLS, and log in. A URL without both would send the password in plain text.
func TestAdviceContainsNoURLWithHooks(t *testing.T) {
	hooked := target{credentials: func(context.Context) (string, string, error) { return "", "", nil }}
	if advice := hooked.advice(clusterURL, hooked.paste(clusterURL, "h:1")); strings.Contains(advice, "://") {
		t.Error(advice)
	}
	plain := target{user: "u", password: "secret", tls: &tls.Config{}}
	if advice := plain.advice(clusterURL, plain.paste(clusterURL, "h:1")); advice != "so write rediss+cluster://u:PASSWORD@h:1 instead" {
		t.Error(advice)
	}
}

func TestURLsThatWouldBePartlyIgnoredAreRejected(t *testing.T) {
	for raw, want := range map[string]string{
		"rediss+sentinel://:a@h1,:b@h2/mymaster": "more than one host",
		"rediss+cluster://u:a@h1:1,u:b@h2:2":     "more than one host",
		"rediss://h?ssl_min_version=771":         "allows less",
	} {
		if _, err := parseURL(raw, &tls.Config{MinVersion: tls.VersionTLS10}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", raw, err)
		}
	}
}
