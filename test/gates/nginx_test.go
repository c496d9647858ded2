//go:build linux

package gates

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"example.com/redlock/fence"
	"example.com/redlock/fence/httpgate"
	"example.com/redlock/test/internal/fixture"
)

// If a replica resets the connection, nginx answers 502 and sends it no requests for ten seconds.
func TestStaleUploadsBehindNginx(t *testing.T) {
	t.Parallel()
	for what, settings := range map[string]string{
		"defaults":          "",
		"without buffering": "proxy_http_version 1.1; proxy_request_buffering off;",
	} {
		t.Run(what, func(t *testing.T) {
			ctx := bounded(t)
			gate, err := httpgate.New(func(r *http.Request) string { return r.URL.Path[1:] }, &httpgate.Options{Store: new(httpgate.Memory)})
			fixture.Must(t, err)
			handler := gate.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if claim, _ := httpgate.ClaimOf(r.Context()); claim.Token < 34 { // as a database would find
					httpgate.Refuse(w, r, &fence.StaleError{Claim: claim, Seen: exclusive(34)})
					return
				}
				_, _ = io.Copy(io.Discard, r.Body)
			}))
			var replicas []string
			for range 2 {
				s := httptest.NewServer(handler)
				defer s.Close()
				replicas = append(replicas, s.Listener.Addr().String())
			}
			url, body := fixture.StartNginx(t, settings, replicas...), strings.Repeat("x", 500_000)
			client := &http.Client{Transport: new(http.Transport)}
			defer client.CloseIdleConnections()
			put := func(resource string, token fence.Token) error {
				return request(ctx, httpgate.Open(client, resource, token), http.MethodPut, url+"/"+resource, body)
			}
			fixture.Must(t, put("refused-by-the-gate", 34))
			for _, resource := range []string{"refused-by-the-gate", "refused-by-the-handler"} {
				for i := range 30 {
					if err := put(resource, 33); !errors.Is(err, fence.ErrStale) {
						t.Fatalf("%s, upload %d: got error %v, want fence.ErrStale", resource, i, err)
					}
				}
				fixture.Must(t, put(resource, 34))
			}
		})
	}
}
