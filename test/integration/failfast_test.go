package integration

import (
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testutil/failfast"
	"example.com/redlock/test/internal/fixture"
)

func TestFailFast(t *testing.T) {
	t.Parallel()
	for _, bestEffort := range []bool{false, true} {
		rs := start(t, 1)
		network := fixture.Network(t, rs.Servers[0].Addr())
		o := failfast.Options()
		o.BestEffort, o.NodeTimeout = bestEffort, nodeTimeout
		lk, err := redlock.Open(t.Context(), network.Addrs(), o)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := lk.Init(t.Context(), &redlock.InitOptions{Force: true}); err != nil {
			t.Fatal(err)
		}
		failfast.Run(t, lk, network)
	}
}
