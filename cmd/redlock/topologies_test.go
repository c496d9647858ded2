//go:build linux

package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
)

func TestBestEffortOnAnEmptyServer(t *testing.T) {
	t.Parallel()
	checked := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + startRedis(t, 1)[0].URL(), "REDLOCK_NODE_TIMEOUT=2s"}}
	runEnv(t, checked.Env, "run", "-w", "0.2", "job", "true").check(t, 69, onStderr.has("--best-effort"))
	checked.Want(t, 0, "run", "--best-effort", "-n", "--ttl", "15m", "job", "true")

	runEnv(t, checked.Env, "init", "--best-effort", "--max-ttl", "10").check(t, 0, onStderr.lacks("MAX_TTL"))
	checkAdminCommands(t, checked.With("REDLOCK_BEST_EFFORT=true"), "hint, best effort: ")
}

// The only server restarts, and jobs come now and then.
func TestAJobSaysNothingOfAQuarantineThatHasPassed(t *testing.T) {
	testaid.Nightly(t, "it waits out a quarantine, which is short only if leases last for 2 s")
	t.Parallel()
	server := startRedis(t, 1)[0]
	c := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + server.URL(), "REDLOCK_MAX_TTL=2s", "REDLOCK_NODE_TIMEOUT=500ms"}}
	c.Want(t, 0, "init", "--force")
	redisDo(t, server.URL(), "SAVE")
	if err := server.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	runEnv(t, c.Env, "break", "job").check(t, 69, onStderr.has("a holder could still reclaim it: repeat the break in "))
	awaitByCommand(t, "the time has passed", func() bool {
		return strings.Contains(runEnv(t, c.Env, "status").stdout, "the waiting time is over")
	})
	runEnv(t, c.Env, "run", "-n", "job", "true").check(t, 0, onStderr.lacks("vote in"), onStderr.lacks("votes in"))
}

// After a flush the server looks new, but the advice for a new server would let a rival in beside the holder.
func TestABreakThatMustWaitDoesNotOfferToEndThePause(t *testing.T) {
	t.Parallel()
	server := startRedis(t, 1)[0]
	c := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + server.URL(), "REDLOCK_NODE_TIMEOUT=2s"}}
	c.Want(t, 0, "init", "--force")
	redisDo(t, server.URL(), "FLUSHALL")
	runEnv(t, c.Env, "break", "job").check(t, 69,
		onStderr.has("a holder could still reclaim it"), onStderr.lacks("--force"), onStderr.lacks("--best-effort"))
}

// checkAdminCommands runs the administrative commands on a held lock. The output of doctor must contain diagnosis.
func checkAdminCommands(t *testing.T, c cliproc.Client, diagnosis string) {
	holder, token := c.Hold(t, "--ttl", sessionTTL, "job")
	c.Want(t, exit.CodeHeld, "run", "-n", "job", "true")
	for _, command := range [][]string{{"status", "job"}, {"list"}} {
		c.Sees(t, []cliproc.Lock{{Name: "job", Owner: "ann", Held: true, Token: token}}, command...)
	}
	if out := c.Want(t, 0, "doctor"); !strings.Contains(out, diagnosis) {
		t.Errorf("doctor printed %q, want it to contain %q", out, diagnosis)
	}
	c.BreakHeld(t, "job")
	holder.WantExit(79)
	c.TakesAfter(t, token, "job")
}

func TestCommandsOnACluster(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.Redis)
	cluster, err := redisserver.StartCluster(t.Context(), redisserver.ClusterOptions{Shards: 1})
	stopAtEnd(t, cluster, err)
	member := cluster.Servers()[0]
	c := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + cluster.URL(), "REDLOCK_NODE_TIMEOUT=2s"}}
	c.Want(t, 0, "init", "--force")
	checkAdminCommands(t, c, "hint, slots: slots share a master")

	keys := []string{"redlock:{18679}:{odd}", "redlock:{543}:{odd}"}
	for _, key := range keys {
		redisDo(t, member.URL(), "SET", key, "foreign")
	}
	runEnv(t, c.Env, "run", "-n", "odd", "true").check(t, 78, onStderr.has(keys[0]), onStderr.has(keys[1]))
}

func TestCommandsBehindSentinel(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.Redis)
	sentinel, err := redisserver.StartSentinel(t.Context(), redisserver.SentinelOptions{Password: "data", SentinelPassword: "own", DownAfter: time.Minute})
	stopAtEnd(t, sentinel, err)
	r := runEnv(t, []string{"REDLOCK_NODES=redis://:own@" + sentinel.Sentinels()[0].Addr()}, "init")
	suggestedURL := regexp.MustCompile(`redis\+sentinel://\S+`).FindString(r.stdout)
	if r.code != 78 || suggestedURL == "" {
		t.Fatalf("with a plain URL, got %+v, want exit code 78 and a suggested redis+sentinel URL", r)
	}
	url := strings.NewReplacer("=MASTER_PASSWORD", "=data", "=PASSWORD", "=own").Replace(suggestedURL)
	c := cliproc.Client{Path: binary, Env: []string{"REDLOCK_NODES=" + url, "REDLOCK_NODE_TIMEOUT=2s"}}
	c.Want(t, 0, "init", "--force")
	checkAdminCommands(t, c, "mymaster/0: ready")

	r = runEnv(t, []string{"REDLOCK_NODES=" + strings.Replace(url, "password=data&", "", 1)}, "run", "job", "true")
	if r.code != 77 || !strings.Contains(r.stderr, "?password=") {
		t.Errorf("without the master's password, got %+v, want exit code 77 and a mention of ?password=", r)
	}
}
