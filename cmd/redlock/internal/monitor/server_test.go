package monitor

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"example.com/redlock/cmd/redlock/internal/advice"
	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/inspect"
)

func TestCheckAddress(t *testing.T) {
	for _, good := range []string{"127.0.0.1:7100", ":7100", "[::1]:0", "[fe80::1%eth0]:80", "localhost:65535", "Ops-1.example:80"} {
		if err := CheckAddress(good); err != nil {
			t.Error(err)
		}
	}
	for _, bad := range []string{"", "7100", "localhost", "localhost:", ":-1", ":65536", ":http", "::1:80", "127.0.0.256:80", "a b:80", "http://localhost:80"} {
		if err := CheckAddress(bad); !errors.Is(err, exit.ErrUsage) {
			t.Errorf("CheckAddress(%q) = %v, want ErrUsage", bad, err)
		}
	}
}

// boundTo is a listener that only has an address.
type boundTo struct {
	net.Listener
	ip net.IP
}

func (l boundTo) Addr() net.Addr { return &net.TCPAddr{IP: l.ip, Port: 7100} }

func TestRequestsThatAreServed(t *testing.T) {
	loopback := Listener{boundTo{ip: net.IPv4(127, 0, 1, 1)}, "ops"}
	everywhere := Listener{boundTo{ip: net.IPv6unspecified}, ""}
	routes := New(inspect.Inspector{}, advice.Advisor{}, nil).routes()
	for _, c := range []struct {
		listener     Listener
		method, host string
		path         string
		code         int
	}{
		{loopback, "GET", "127.0.0.1:7100", "/", http.StatusOK},
		{loopback, "HEAD", "LOCALHOST:8080", "/metrics", http.StatusOK},
		{loopback, "GET", "[::1]", "/page.js", http.StatusOK},
		{loopback, "GET", "ops:7100", "/page.css", http.StatusOK},
		{loopback, "GET", "other.example:7100", "/", http.StatusForbidden},
		{loopback, "GET", "localhost.example", "/metrics", http.StatusForbidden},
		{loopback, "GET", "127.0.0.1.example", "/", http.StatusForbidden},
		{loopback, "GET", "", "/", http.StatusForbidden},
		{loopback, "POST", "localhost", "/", http.StatusMethodNotAllowed},
		{loopback, "DELETE", "localhost", "/metrics", http.StatusMethodNotAllowed},
		{loopback, "GET", "localhost", "/page.html", http.StatusNotFound},
		{everywhere, "GET", "other.example:7100", "/", http.StatusOK},
	} {
		request := httptest.NewRequest(c.method, c.path, nil)
		request.Host = c.host
		w := httptest.NewRecorder()
		guard(c.listener, routes).ServeHTTP(w, request)
		policy := w.Header().Get("Content-Security-Policy")
		if w.Code != c.code || !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s %s%s: %d, want %d; policy %q", c.method, c.host, c.path, w.Code, c.code, policy)
		}
	}
	if got := everywhere.URL(); got != "http://localhost:7100/" {
		t.Errorf("the URL on all interfaces is %s, want http://localhost:7100/", got)
	}
}
