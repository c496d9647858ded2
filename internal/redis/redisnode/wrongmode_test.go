package redisnode

import (
	"crypto/tls"
	"strings"
	"testing"

	"example.com/redlock/internal/redis/redisnode/internal/redisurl"
)

// The dialer may speak TLS. A URL without TLS would send the password in plain text.
func TestAdviceContainsNoURLWithADialer(t *testing.T) {
	dialled := newTarget(redisurl.URL{}, &Options{Dial: new(tls.Dialer).DialContext})
	if advice := dialled.advice(redisurl.Cluster, dialled.Suggest(redisurl.Cluster, "h:1")); strings.Contains(advice, "://") {
		t.Errorf("with a dialer, the advice is %q, want no URL in it", advice)
	}
	plain := newTarget(redisurl.URL{User: "u", Password: "secret", TLS: &tls.Config{}}, &Options{})
	const want = "so write rediss+cluster://u:PASSWORD@h:1 instead"
	if advice := plain.advice(redisurl.Cluster, plain.Suggest(redisurl.Cluster, "h:1")); advice != want {
		t.Errorf("without a dialer, the advice is %q, want %q", advice, want)
	}
}
