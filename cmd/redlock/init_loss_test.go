//go:build linux

package main

import (
	"errors"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/testkit/await"
)

// The only server restarts empty under a running job. No command then suggests init, and only a forced one lets the
// server vote.
func TestInitAfterARestart(t *testing.T) {
	t.Parallel()
	server := startRedis(t, 1)[0]
	c := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + server.URL(), "REDLOCK_MAX_TTL=10m", "REDLOCK_NODE_TIMEOUT=2s"}}
	c.Want(t, 0, "init", "--force")
	c.Hold(t, "job")
	must(t, server.Kill())
	must(t, server.Restart(t.Context()))
	await.True(t, time.Minute, "the job has noticed the restart", func() bool { return redisDo(t, server.URL(), "EXISTS", "redlock:node") == ":1" })

	for _, args := range [][]string{{"run", "-w", "0.2", "job", "true"}, {"status"}, {"doctor"}} {
		r := runEnv(t, c.Env, args...)
		said := strings.ReplaceAll(r.stdout+r.stderr, "init --force", "")
		if r.code != 69 || !strings.Contains(said, "lost its data") || strings.Contains(said, "redlock init") {
			t.Errorf("got %+v, want exit code 69, \"lost its data\", and no advice to run redlock init without --force", r)
		}
	}
	runEnv(t, c.Env, "init").check(t, 0, onStderr.matches(regexp.MustCompile(`Locks resume in [89]\d\d s`)))
	if out := c.Want(t, 0, "init", "--json"); !regexp.MustCompile(`"standing":"quarantined".*"quarantine_ms":[89]\d{5}\b`).MatchString(out) {
		t.Errorf("the second init printed %s, want a quarantine with 800 to 999 s left", out)
	}
	c.Want(t, 69, "run", "-w", "0.2", "job", "true")
	c.Want(t, 0, "init", "--force")
	c.Want(t, 0, "run", "job", "true")
}

// A client from an earlier run of up reaches the new nodes before up has initialised them.
func TestUpUnderARunningClient(t *testing.T) {
	t.Parallel()
	url := startRedis(t, 1)[0].URL()
	a := &app{console: ui.NewConsole(io.Discard, "")}
	a.log = a.console.Start()
	settings, err := a.loader().Load(func(string) bool { return false })
	must(t, err)
	settings = settings.WithLocalNodes([]string{url})
	client, err := a.openAndInit(t.Context(), settings)
	must(t, err)
	defer a.close(client)
	redisDo(t, url, "FLUSHALL")
	if err := client.Ping(t.Context()); !errors.Is(err, redlock.ErrQuarantined) {
		t.Fatalf("got %v, want ErrQuarantined", err)
	}

	lk, err := a.openAndInit(t.Context(), settings)
	must(t, err)
	defer a.close(lk)
	must(t, lk.Ping(t.Context()))
}
