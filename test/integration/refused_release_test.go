package integration

import (
	"strings"
	"sync/atomic"
	"testing"

	"example.com/redlock"
	"example.com/redlock/test/internal/replay"
)

// TestAReleaseThatTheServerRefuses, whatever it says, is repeated, and
// reported if no quorum did it.
// Faults: B80.
func TestAReleaseThatTheServerRefuses(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	var refusing atomic.Bool
	var urls []string
	for _, s := range rs.Servers {
		urls = append(urls, replay.Start(t, s.Addr(), func(command []string, next replay.Handler) string {
			if command[0] == "EVALSHA" && isRelease(command) && refusing.Load() {
				return "-ERR Error compiling script (new function): user_script:1: unexpected symbol\r\n"
			}
			return next(command)
		}))
	}
	lk, err := redlock.Open(t.Context(), urls, &redlock.Options{Logger: quiet, NodeTimeout: nodeTimeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeLocker(t, lk) })
	if _, err := initNodes(t, lk, &redlock.InitOptions{Force: true}); err != nil {
		t.Fatal(err)
	}

	l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{TTL: longTTL})
	refusing.Store(true)
	err = l.Release(t.Context())
	wantErrors(t, err, []error{redlock.ErrNoQuorum})
	if !redlock.MayBeHeld(err) || !strings.Contains(err.Error(), "Error compiling script") {
		t.Errorf("it is not said that a key may remain, or why: %v", err)
	}
	refusing.Store(false)
	rs.awaitNoLeases(rs.All()...)
}

// isRelease reports whether a script call consists of a release, perhaps with tidying.
func isRelease(args []string) bool {
	for _, a := range args[3:] {
		if a == "d" || a == "dy" {
			return true
		}
	}
	return false
}
