//go:build linux

package main

import (
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/testkit/redisserver"
)

// TestOtherVersions has the oldest and the newest Redis, and Valkey, do the main job.
func TestOtherVersions(t *testing.T) {
	t.Parallel()
	programs, _ := filepath.Glob("../../bin/servers/*/bin/redis-server") // the pattern is valid
	if len(programs) == 0 {
		t.Skip("this test needs other versions of Redis, which make deps installs with micromamba")
	}
	for _, program := range programs {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			env := []string{"REDLOCK_NODES=" + redisserver.StartWith(t, redisserver.Options{Program: program}).URL()}
			name := lockName(t)
			runEnv(t, env, "init", "--force").mustSucceed(t)
			holder := startEnv(t, env, "run", name, "--", "sh", "-c", "echo held; exec sleep 100")
			if got := holder.Line(); got != "held" {
				t.Fatalf("the holder printed %q, want held", got)
			}
			runEnv(t, env, "run", "-n", name, "--", "true").want(t, exit.CodeHeld, "")
			next := startEnv(t, env, "run", name, "--", "echo", "next")
			awaitByCommand(t, "the next is queued", func() bool {
				return strings.Contains(runEnv(t, env, "status", name).stdout, "in line")
			})
			holder.Signal(syscall.SIGTERM)
			if got := next.Line(); got != "next" {
				t.Errorf("the waiter printed %q, want next", got)
			}
			next.WantExit(0)
			runEnv(t, env, "doctor").check(t, 0, onStdout.lacks("to do"))
		})
	}
}

func TestAServerThatLacksACommandIsAConfigurationError(t *testing.T) {
	t.Parallel()
	url := startRedis(t, 1, "--rename-command", "PEXPIRE", "")[0].URL()
	for _, args := range [][]string{
		{"run", "-n", "x", "true"}, {"run", "--best-effort", "x", "true"}, {"acquire", "x"}, {"init"}, {"init", "--reconfigure"},
		{"status"}, {"doctor"}, {"status", "x"}, {"status", "--free", "x"}, {"break", "x"}, {"list"},
	} {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			t.Parallel()
			r := runEnv(t, []string{"REDLOCK_NODES=" + url}, args...)
			r.check(t, 78, onEither.has("does not support PEXPIRE"), onEither.has("use Redis 5"), onEither.lacks("unreachable"))
		})
	}
}
