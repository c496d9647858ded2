//go:build linux

package partition

import (
	"context"
	"testing"
	"time"

	"example.com/redlock/test/internal/setup"
)

// A cut that dropped nothing would make any lock look safe.
func TestACutSeparatesItsHostsUntilItIsHealed(t *testing.T) {
	s := newSite(t, setup.StartRedisOnHosts, 2)
	reaches := func(node int) bool {
		ctx, cancel := context.WithTimeout(s.ctx, 500*time.Millisecond)
		defer cancel()
		conn, err := s.Operator.Dial(ctx, "tcp", s.Nodes[node].Addr())
		return err == nil && conn.Close() == nil
	}
	healFirst, err := s.Network.Cut(hosts{s.Operator}, s.hostsOf("A"))
	s.must(err)
	healBoth, err := s.Network.Cut(s.hostsOf("AB"), hosts{s.Operator})
	s.must(err)
	if reaches(0) || reaches(1) {
		t.Error("a connection has crossed a cut")
	}
	s.must(healBoth())
	s.await("B is back", func() bool { return reaches(1) })
	if reaches(0) {
		t.Error("healing one cut has undone another")
	}
	s.must(healFirst())
	s.await("A is back", func() bool { return reaches(0) })
}
