//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/ui"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/testaid"
)

// The only server restarts empty under a running job. No command then suggests plain init, which waits, and only a
// forced one lets the server vote.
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
	first := startEnv(t, c.Env, "init")
	first.AwaitStderr("init waits until locks work (remaining=15m")
	first.AwaitStderr("safe only if no lock was held within max-ttl")
	first.Signal(syscall.SIGTERM)
	first.WantExit(128 + int(syscall.SIGTERM))
	second := startEnv(t, c.Env, "init", "--json")
	second.AwaitStderr(`"event":"init waits until locks work","remaining_ms":`)
	c.Want(t, 69, "run", "-w", "0.2", "job", "true")
	c.Want(t, 0, "init", "--force")
	second.WantExit(0)
	c.Want(t, 0, "run", "-n", "other", "true")
}

// The record of an earlier client stands in for the 45 s that a new server would take.
func TestInitWaitsUntilLocksWork(t *testing.T) {
	t.Parallel()
	url := startRedis(t, 1)[0].URL()
	env := []string{"REDLOCK_NODES=" + url, "REDLOCK_MAX_TTL=2s"}
	lk, err := redlock.Open(t.Context(), []string{url}, &redlock.Options{MaxTTL: 2 * time.Second, Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	_, err = lk.Init(t.Context(), &redlock.InitOptions{Force: true})
	must(t, err)
	redisDo(t, url, "FLUSHALL")
	flushed := time.Now()
	_ = lk.Ping(t.Context()) // it records the loss
	must(t, lk.Close(t.Context()))
	runEnv(t, env, "init").check(t, 0, onStdout.has(" ok\n"))
	if took := time.Since(flushed); took < 3*time.Second {
		t.Errorf("init succeeded %v after the flush, want at least 3 s", took)
	}
	runEnv(t, env, "status").mustSucceed(t)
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

// A client that has seen max-ttl shortens the quarantine, which would otherwise take 45 s.
func TestAScheduledJobIsNotRepeatedAfterALoss(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	for _, loss := range []string{"restart", "flush"} {
		t.Run(loss, func(t *testing.T) {
			t.Parallel()
			server := startRedis(t, 1)[0]
			env := []string{"REDLOCK_NODES=" + server.URL(), "REDLOCK_MAX_TTL=2s"}
			lk, err := redlock.Open(t.Context(), []string{server.URL()}, &redlock.Options{MaxTTL: 2 * time.Second, Logger: slog.New(slog.DiscardHandler)})
			must(t, err)
			defer lk.Close(t.Context())
			_, err = lk.Init(t.Context(), &redlock.InitOptions{Force: true})
			must(t, err)
			// The period begins a minute before its tick, so the server has started before it.
			begin := time.Now().UTC().Add(2 * time.Second)
			tick := begin.Add(time.Minute)
			job := []string{"run", fmt.Sprintf("--schedule=CRON_TZ=UTC %d %d %d * * *", tick.Second(), tick.Minute(), tick.Hour())}
			start := func(flags ...string) result {
				return runEnv(t, env, slices.Concat(job, flags, []string{"nightly", "echo", "ran"})...)
			}
			await.True(t, time.Minute, "the period has begun", func() bool { return time.Now().After(begin) })
			start().want(t, 0, "ran\n")
			if loss == "flush" {
				redisDo(t, server.URL(), "FLUSHDB")
			} else {
				must(t, server.Kill())
				must(t, server.Restart(t.Context()))
			}
			await.True(t, time.Minute, "the loss is recorded", func() bool {
				_ = lk.Ping(t.Context())
				return redisDo(t, server.URL(), "EXISTS", "redlock:node") == ":1"
			})
			start().check(t, 69, onStdout.is(""), onStderr.has("it is not known whether the job has run"), onStderr.has("repeat this command with --retry-failed"))
			start("--retry-failed").want(t, 0, "ran\n")
			start().want(t, 0, "")
		})
	}
}
