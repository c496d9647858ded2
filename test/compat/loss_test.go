//go:build linux

package compat

import (
	"syscall"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
)

// flushUnderAHolder flushes the servers while a command holds a lock, and waits until that has recorded the loss.
func flushUnderAHolder(t *testing.T, s servers, c cliproc.Client, name string) {
	holder, _ := c.Hold(t, "--ttl", "3s", name)
	for _, master := range s.masters {
		do(t, master, "FLUSHALL")
	}
	await.True(t, patience, "the holder has recorded the loss", func() bool {
		return len(do(t, s.masters[0], "KEYS", "redlock:*lost").([]any)) > 0
	})
	holder.Signal(syscall.SIGTERM)
	holder.Wait()
}

// startInit runs today's init until it waits for the pause.
func startInit(t *testing.T, c cliproc.Client, flags ...string) *cliproc.Process {
	t.Helper()
	p := c.Start(t, append([]string{"init"}, flags...)...)
	p.AwaitStderr("init waits until locks work")
	return p
}

// afterLoss is the server that loss.sh has flushed.
var afterLoss = storeOfKeys("loss", startOneServer)

// TestStoredLoss opens the key lost, both before and after a released init has restored the configuration. The lost
// leases may last for 30 minutes, which is far longer than the quarantine for this client's own max-ttl.
func TestStoredLoss(t *testing.T) {
	forEachRelease(t, releasesSince(v07), func(t *testing.T, r release) {
		s := afterLoss.restore(t, r.path("stored", afterLoss.name))
		for _, namespace := range []string{"redlock", "restored"} {
			t.Run(namespace, func(t *testing.T) {
				c := s.client(today(t), namespace)
				startInit(t, c)
				node := cliproc.Decode[nodeJSON](t, c.Want(t, exitUnavailable, "status", "--json"))
				if left := time.Duration(node.QuarantineMS) * time.Millisecond; node.Standing != "quarantined" || left < 30*time.Minute {
					t.Errorf("after init the node is %s for %v", node.Standing, left)
				}
				c.Want(t, exitUnavailable, "run", "-w", "0.1", "job", "true")
			})
		}
	})
}

// TestLossUnderBothVersions checks that each version obeys the other's record of a loss.
func TestLossUnderBothVersions(t *testing.T) {
	t.Parallel()
	s := independent(fixture.StartRedis(t, 1))
	old, current := s.client(latest.command(t), ""), s.client(today(t), "")
	var token uint64
	passQuarantine := func() {
		old.Want(t, exitUnavailable, "run", "-w", "0.1", "job", "true")
		creditQuarantines(t, s)
		token = current.TakesAfter(t, old.TakesAfter(t, token, "job"), "job")
		if left := do(t, s.masters[0], "KEYS", "redlock:lost").([]any); len(left) > 0 {
			t.Error("the record has outlasted its quarantine")
		}
	}
	old.Want(t, 0, "init")
	flushUnderAHolder(t, s, current, "first")
	old.Want(t, 0, "init")
	passQuarantine()
	flushUnderAHolder(t, s, old, "second")
	waiting := startInit(t, current)
	passQuarantine()
	waiting.WantExit(0)
	// Nobody notices this loss, and the released init would take the server for a new one.
	do(t, s.masters[0], "FLUSHALL")
	waiting = startInit(t, current)
	old.Want(t, 0, "init")
	passQuarantine()
	waiting.WantExit(0)
}

// TestLossOfNodesThatMove checks init on new servers and after a loss, behind Sentinel and in a Cluster.
func TestLossOfNodesThatMove(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) servers{"sentinel": startSentinel, "cluster": startCluster} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			current := s.client(today(t), "")
			passPause := func() {
				waiting := startInit(t, current)
				current.Want(t, exitUnavailable, "run", "-w", "0.1", "job", "true")
				creditQuarantines(t, s)
				waiting.WantExit(0)
			}
			passPause()
			flushUnderAHolder(t, s, current, "held")
			passPause()
			current.Want(t, 0, "run", "job", "true")
		})
	}
}
