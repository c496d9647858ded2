package integration

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fixture"
)

// refusals is backendtest.Harness.Refusals. Each client has a server of its own.
var refusals = map[string]func(*testing.T) (engine.Backend, error){
	"wrong password": func(t *testing.T) (engine.Backend, error) {
		rs := start(t, 1, "--requirepass", "right")
		return dial(t, []string{"redis://:wrong@" + rs.Servers[0].Addr()}), lockerr.ErrNotPermitted
	},
	"new": func(t *testing.T) (engine.Backend, error) {
		return dial(t, start(t, 1).URLs()), lockerr.ErrUndeclared
	},
	"quarantined": func(t *testing.T) (engine.Backend, error) {
		rs := start(t, 1)
		h := rs.harness(t)
		rs.Do(0, "SAVE")
		fixture.Must(t, rs.Servers[0].Kill())
		fixture.Must(t, rs.Servers[0].Restart(t.Context()))
		return h.Open(t), lockerr.ErrQuarantined
	},
}

func TestPingFailsWhileTheServerRefusesWrites(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	rs.harness(t)
	for _, bestEffort := range []bool{false, true} {
		o := redlock.Options{BestEffort: bestEffort}
		wantPingToFollowWrites(t, rs, open(t, rs.URLs(), &o))
	}
}

func wantPingToFollowWrites(t *testing.T, rs *redisServers, lk *redlock.Locker) {
	for code, setting := range map[string]string{"OOM": "maxmemory", "NOREPLICAS": "min-replicas-to-write"} {
		rs.Do(0, "CONFIG", "SET", setting, "1")
		err := lk.Ping(t.Context())
		wantErrors(t, err, []error{redlock.ErrNoQuorum})
		if !strings.Contains(fmt.Sprint(err), code) {
			t.Errorf("Ping = %v, want it to mention %s", err, code)
		}
		rs.Do(0, "CONFIG", "SET", setting, "0")
		// A test lock, like any other, fails for a moment longer, until the node is tried again.
		await.True(t, patience, "Ping succeeds again", func() bool { return lk.Ping(t.Context()) == nil })
	}
}

func TestPingBeginsAQuarantineOnlyInTheCheckedMode(t *testing.T) {
	t.Parallel()
	for bestEffort, want := range map[bool]error{false: redlock.ErrUndeclared, true: nil} {
		rs := start(t, 1)
		lk := openBlank(t, rs.URLs(), &redlock.Options{BestEffort: bestEffort, NodeTimeout: nodeTimeout})
		if err := lk.Ping(t.Context()); !errors.Is(err, want) {
			t.Errorf("BestEffort %v: Ping = %v, want %v", bestEffort, err, want)
		}
		if keys := rs.sum(t, "DBSIZE"); (keys == 0) != bestEffort {
			t.Errorf("BestEffort %v: the server has %d keys", bestEffort, keys)
		}
	}
}
