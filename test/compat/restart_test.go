//go:build linux

package compat

import (
	"errors"
	"strings"
	"testing"

	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/redisserver"
)

// restartUnderBoth has both versions use nodes that the old one has declared. The new one notes
// evictions and stamps quarantines, and the old one keeps neither up to date.
func restartUnderBoth(t *testing.T, path string) {
	skipWithout(t, path)
	t.Parallel()
	f := &forgetful{t, redisserver.StartN(t, 3)}
	env := append(servedBy(f.servers).env(), "REDLOCK_MAX_TTL=2s", "REDLOCK_QUORUM=3", "REDLOCK_NODE_TIMEOUT=500ms")
	old, current := cliproc.Client{Path: path, Env: env}, cliproc.Client{Path: binary, Env: env}
	url := f.servers[0].URL()
	f.evictOnce(0)
	old.Want(t, 0, "init")

	var token uint64
	takes := func(c cliproc.Client, args ...string) {
		t.Helper()
		next := cliproc.Token(t, c.Want(t, 0, append(append([]string{"run"}, args...), "job", "printenv", "REDLOCK_FENCE")...))
		cliproc.WantGrowth(t, token, next)
		token = next
	}
	// sameGuard has both versions lock, and wants no quarantine for that: each would raise the floor.
	sameGuard := func(when string) {
		t.Helper()
		before := f.guard(0)
		takes(current)
		takes(old)
		if after := f.guard(0); after != before || strings.HasPrefix(after, "quarantine:") {
			t.Errorf("%s the guard has become %q, from %q", when, after, before)
		}
	}
	sameGuard("with the upgrade")

	// The count of evictions that the new version has noted is that of the process before.
	redisDo(t, url, "SAVE")
	f.restart(0)
	takes(old)
	sameGuard("after a quarantine that the old version has seen alone")

	for _, turn := range [][2]cliproc.Client{{current, old}, {old, current}} {
		f.restart(0)
		await.True(t, patience, "the quarantine has begun", func() bool {
			turn[0].Want(t, 69, "run", "-w", "0.1", "job", "true")
			return strings.HasPrefix(f.guard(0), "quarantine:")
		})
		takes(turn[1])
		sameGuard("after a quarantine that one version began and the other ended")
	}
}

// evictOnce has a server evict a key, and then puts its settings back.
func (f *forgetful) evictOnce(i int) {
	url := f.servers[i].URL()
	redisDo(f.t, url, "SET", "cached", "x", "EX", "600")
	redisDo(f.t, url, "CONFIG", "SET", "maxmemory-policy", "volatile-lru", "maxmemory", "1")
	await.True(f.t, patience, "the key is evicted", func() bool { return redisDo(f.t, url, "EXISTS", "cached") == ":0" })
	redisDo(f.t, url, "CONFIG", "SET", "maxmemory-policy", "noeviction", "maxmemory", "0")
}

func (f *forgetful) guard(i int) string {
	reply, err := f.servers[i].Do(f.t.Context(), "GET", "redlock:node")
	if err != nil {
		f.t.Fatal(err)
	}
	guard, _ := reply.(string)
	return guard
}

// forgetful is a set of three nodes that lose their data.
type forgetful struct {
	t       *testing.T
	servers []*redisserver.Server
}

func (f *forgetful) restart(i int) {
	if err := errors.Join(f.servers[i].Kill(), f.servers[i].Restart(f.t.Context())); err != nil {
		f.t.Fatal(err)
	}
}
