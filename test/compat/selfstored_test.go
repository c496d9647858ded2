//go:build linux

package compat

import (
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/test/internal/fixture"
)

// skipQuarantine has a checked client end the quarantine in the default namespace, by crediting the servers with its
// time instead of waiting. On empty servers, the client then stores its configuration.
func skipQuarantine(t *testing.T, s servers, checked cliproc.Client) {
	await.True(t, patience, "all nodes vote", func() bool {
		checked.Start(t, "run", "-w", "1", "job", "true").Wait()
		creditQuarantines(t, s)
		return strings.Count(checked.Start(t, "status").Rest(), " ok") == len(s.masters)
	})
}

// creditQuarantines makes the quarantines that have begun look a minute old.
func creditQuarantines(t *testing.T, s servers) {
	for _, master := range s.masters {
		for _, key := range do(t, master, "KEYS", "redlock:*quarantine").([]any) {
			do(t, master, "HSET", key.(string), "credit", "60000")
		}
	}
}

// TestSelfStoredConfigurationEverywhere has a client store its configuration on each kind of deployment. Neither it
// nor a released checked client may then harm a best-effort client, until an operator forces init.
func TestSelfStoredConfigurationEverywhere(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) servers{
		"three nodes": startThreeNodes,
		"sentinel":    startSentinel,
		"cluster":     startCluster,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			checked := s.client(today(t), "")
			service := checked.With("REDLOCK_BEST_EFFORT=true", "REDLOCK_TTL=1h")
			service.Want(t, 0, "acquire", "exclusive")
			skipQuarantine(t, s, checked)
			service.Want(t, 0, "acquire", "--shared", "shared")
			sparesLongLeases(t, checked)
			sparesLongLeases(t, s.client(latest.command(t), ""))
			latest.command(t).With(service.Env...).Want(t, 0, "run", "job", "true")
			bindsOnlyByForce(t, checked, service)
		})
	}
}

// bindsOnlyByForce has init meet a self-stored configuration that does not suit a best-effort service.
func bindsOnlyByForce(t *testing.T, checked, service cliproc.Client) {
	checked.Want(t, exitConfig, "init")
	service.Want(t, 0, "run", "job", "true")

	checked.Want(t, 0, "init", "--force")
	sparesLongLeases(t, checked)
	service.Want(t, exitConfig, "run", "job", "true")
}

// TestSelfStoredConfigurationUnderBothVersions checks that the release accepts and preserves the mark in the guard, and
// keeps its locks when init removes it.
func TestSelfStoredConfigurationUnderBothVersions(t *testing.T) {
	t.Parallel()
	const ttl = 4 * time.Second
	s := independent(fixture.StartRedis(t, 1))
	s.env = append(s.env, "REDLOCK_MAX_TTL="+ttl.String())
	old, current := s.client(latest.command(t), ""), s.client(today(t), "")
	skipQuarantine(t, s, current)
	s.nodes.Text(0, "SAVE")
	s.nodes.Kill(0)
	s.nodes.Restart(0)
	_, token := old.Hold(t, "held")
	current.Want(t, 0, "run", "--best-effort", "--plain-keys", "job", "true")

	current.Want(t, 0, "init", "--force")
	<-time.After(ttl)
	if st := status(t, current, "held"); st.Token != token {
		t.Errorf("the holder has lost its lock: %+v", st)
	}
}
