package load

import (
	"testing"

	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/bench/internal/stores"
)

func TestSmallBursts(t *testing.T) {
	testaid.Nightly(t, "it runs a benchmark in real time")
	need.Installed(t, need.Redis)
	ctx := t.Context()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	servers, err := stores.Start(ctx, stores.Redis, 1, "")
	check(err)
	defer func() { check(servers.Stop()) }()
	check(peers.InitNew(ctx, servers.URLs))

	b := Burst{URLs: servers.URLs, Clients: 2}
	_, err = b.Tick(ctx, 20)
	check(err)
	took, err := b.Queue(ctx, 20, 5)
	if err != nil || len(took) != 5 {
		t.Errorf("hand-overs %v, error %v, want five", took, err)
	}
	if _, err := (Burst{URLs: servers.URLs}).Tick(ctx, 1); err == nil {
		t.Error("a job that no client has run passes")
	}
}
