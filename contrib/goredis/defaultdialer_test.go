package goredis

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/redis/go-redis/v9"
)

// filledIn returns the options of a client that was made with o.
func filledIn(t *testing.T, o *redis.Options) *redis.Options {
	client := redis.NewClient(o)
	t.Cleanup(func() { client.Close() })
	return client.Options()
}

func TestOnlyTheDefaultDialerIsReplaced(t *testing.T) {
	if !isDefault(filledIn(t, &redis.Options{}).Dialer) {
		t.Error("the default dialer is not recognised")
	}
	if isDefault(new(net.Dialer).DialContext) {
		t.Error("an application's dialer passes for the default")
	}
}

func TestTheDefaultDialerOfAnotherClientKeepsItsTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	address := server.Listener.Addr().String()
	other := filledIn(t, &redis.Options{Addr: address, TLSConfig: server.Client().Transport.(*http.Transport).TLSClientConfig})
	dial := serverDialer(filledIn(t, &redis.Options{Addr: address, Dialer: other.Dialer}))
	for range 2 {
		conn, err := dial(t.Context(), "tcp", address)
		if _, secure := conn.(*tls.Conn); !secure {
			t.Fatalf("got %T, %v", conn, err)
		}
		hangUp(conn)
	}
}
