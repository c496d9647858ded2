package redisserver

import (
	"context"
	"errors"
	"time"
)

// TB is the part of testing.TB that StartN and StartWith need. It avoids importing package testing,
// because the redlock command includes this package.
type TB interface {
	Helper()
	Cleanup(func())
	Fatal(args ...any)
	Error(args ...any)
}

// StartN starts n servers with the given command-line options, and stops them when the test ends. If no
// server is installed, the test fails rather than being skipped.
func StartN(t TB, n int, args ...string) []*Server {
	t.Helper()
	servers := make([]*Server, 0, n)
	for range n {
		servers = append(servers, StartWith(t, Options{Args: args}))
	}
	return servers
}

// StartWith starts one server for the duration of the test, as StartN does.
func StartWith(t TB, o Options) *Server {
	t.Helper()
	const startTimeout = 20 * time.Second
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	s, err := Start(ctx, o)
	if errors.Is(err, ErrNotInstalled) {
		t.Fatal(err, "(`make test` installs redis-server)")
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Stop(); err != nil {
			t.Error(err)
		}
	})
	return s
}
