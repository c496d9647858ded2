package redisserver_test

import (
	"context"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/redisserver"
)

// bounded returns a context that ends a wait which would never end.
func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func succeed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// expect sends a command and demands a reply.
func expect(t *testing.T, s *redisserver.Server, want any, command ...string) {
	t.Helper()
	got, err := s.Do(bounded(t), command...)
	if err != nil || got != want {
		t.Fatalf("%v on %s: got %v, %v, want %v", command, s.Addr(), got, err, want)
	}
}

func newTLS(t *testing.T) *redisserver.TLS {
	ca := certs.New(t)
	pair := ca.Issue(t, time.Now().Add(time.Hour), "127.0.0.1")
	return &redisserver.TLS{Cert: pair.Cert, Key: pair.Key, CA: ca.File}
}
