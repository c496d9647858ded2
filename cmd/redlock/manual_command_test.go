//go:build linux

package main

import (
	"strings"
	"testing"
)

// These tests produce the situations that docs/command.md describes, and run its examples.

const commandPage = "docs/command.md"

func TestTheManualShowsWhyALockIsNotFree(t *testing.T) {
	t.Parallel()
	urls := ownServers(t, 3)
	env := []string{"REDLOCK_NODES=" + strings.Join(urls, ",")}
	runEnv(t, env, "init", "--force")
	// occupy leaves a run that holds or waits for the lock, and whose owner appears in its status.
	occupy := func(name, owner string, flags ...string) {
		startEnv(t, env, append(append([]string{"run", "--owner", owner}, flags...), name, "--", "sleep", "1000")...)
		awaitByCommand(t, owner+" has arrived", func() bool { return strings.Contains(runEnv(t, env, "status", name).stdout, owner) })
	}
	occupy("deploy", "ann@web1:1")
	occupy("deploy", "bob@web2:2")
	for _, owner := range []string{"ann@web1:3", "bob@web2:4", "eve@web3:5"} {
		occupy("import", owner, "--slots", "2")
	}
	runEnv(t, env, "run", "--schedule", farSchedule(), "nightly", "--", "false").want(t, 1, "")
	for _, url := range urls {
		redisDo(t, url, "SET", "redlock:{cache}", "x")
		// A holder whose clock was far ahead has crashed.
		redisDo(t, url, "SET", "redlock:{backup}:trace", strings.Repeat("a", 32)+" 1 30000 9000000000000 - 0 0 1798993875120417 ann@web1:6")
	}

	term := newReaderTerminal(t, strings.NewReplacer(), env...)
	exchanges := transcript(t, commandPage, "Why a lock is not free")
	ofLocks, ofNodes := exchanges[:len(exchanges)-1], exchanges[len(exchanges)-1]
	for _, e := range ofLocks {
		if strings.HasSuffix(e.command, " part") { // nothing renews this lease
			runEnv(t, env, "acquire", "part")
			awaitByCommand(t, "all nodes have the lease", func() bool { return heldOn(t, urls, "part") == 3 })
			redisDo(t, urls[0], "DEL", "redlock:{part}", "redlock:{part}:trace")
			redisDo(t, urls[1], "DEL", "redlock:{part}", "redlock:{part}:trace")
		}
		term.play(e)
	}

	urls = ownServers(t, 3)
	env = []string{"REDLOCK_NODES=" + strings.Join(urls, ",")}
	runEnv(t, env, "init", "--force")
	redisDo(t, urls[0], "FLUSHALL")
	redisDo(t, urls[1], "FLUSHALL")
	awaitByCommand(t, "a request has begun both quarantines", func() bool {
		runEnv(t, env, "run", "-w", "1", "deploy", "--", "true")
		return strings.Count(runEnv(t, env, "status").stdout, "quarantined") == 2
	})
	addresses := strings.NewReplacer("127.0.0.1:7101", urls[0], "127.0.0.1:7102", urls[1], "127.0.0.1:7103", urls[2])
	ofNodes.output = strings.ReplaceAll(addresses.Replace(ofNodes.output), "redis://", "")
	newReaderTerminal(t, strings.NewReplacer(), env...).play(ofNodes)
}

func TestTheManualsHandlesWork(t *testing.T) {
	t.Parallel()
	script := strings.ReplaceAll(codeBlocks(t, commandPage, "Handles", "sh")[0], "deploy", lockName(t))
	shell(t, t.TempDir(), script, "REDLOCK_NODES="+strings.Join(sharedNodes(t), ","), "REDLOCK_NODE_TIMEOUT=2").WantExit(0)
}

func TestTheManualShowsWhatDoctorPrints(t *testing.T) {
	t.Parallel()
	s := startRedis(t, 1, "--maxmemory", "100mb", "--maxmemory-policy", "volatile-lru")[0]
	env := []string{"REDLOCK_NODES=" + s.URL(), "REDLOCK_NODE_TIMEOUT=2"}
	runEnv(t, env, "init", "--force").mustSucceed(t)
	e := transcript(t, commandPage, "Checking the servers")[0]
	e.output = strings.ReplaceAll(e.output, "127.0.0.1:7101", s.Addr())
	newReaderTerminal(t, strings.NewReplacer(), env...).play(e)
}
