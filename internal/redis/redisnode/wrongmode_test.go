package redisnode

import (
	"crypto/tls"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
)

// The hook may speak TLS. A URL without TLS would send the password in plain text.
func TestAdviceContainsNoURLWithHooks(t *testing.T) {
	hooked := newTarget(redisurl.URL{}, &Options{Hooks: &Hooks{Dial: new(tls.Dialer).DialContext}})
	if advice := hooked.advice(redisurl.Cluster, hooked.Suggest(redisurl.Cluster, "h:1")); strings.Contains(advice, "://") {
		t.Errorf("with hooks, the advice is %q, want no URL in it", advice)
	}
	plain := target{URL: redisurl.URL{User: "u", Password: "secret", TLS: &tls.Config{}}}
	const want = "so write rediss+cluster://u:PASSWORD@h:1 instead"
	if advice := plain.advice(redisurl.Cluster, plain.Suggest(redisurl.Cluster, "h:1")); advice != want {
		t.Errorf("without hooks, the advice is %q, want %q", advice, want)
	}
}
