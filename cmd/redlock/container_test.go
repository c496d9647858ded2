//go:build linux

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"example.com/redlock/cmd/redlock/internal/proctest"
	"example.com/redlock/internal/testkit/await"
)

// container is a PID namespace whose process 1 is redlock.
type container struct {
	*process
	// pid is the id of that process outside the namespace.
	pid int
}

// startContainer starts redlock in a container, and waits for the event.
func startContainer(t *testing.T, env []string, event string, args ...string) container {
	t.Helper()
	flags := []string{"--pid", "--mount-proc", "--kill-child"}
	if err := exec.Command("unshare", append(flags, "true")...).Run(); err != nil {
		t.Skip("this user may not create a PID namespace:", err) // `make test-race` says so
	}
	settings := command(t, env, args...)
	cmd := exec.Command("unshare", slices.Concat(flags, settings.Args)...)
	cmd.Dir, cmd.Env = settings.Dir, settings.Env
	p := startCommand(t, cmd)
	p.AwaitEvent(event)
	return container{p, proctest.Children(cmd.Process.Pid)[0]}
}

// probe runs a script in the container, as an exec probe does. It reports whether the script has succeeded.
func (c container) probe(script string, env ...string) bool {
	cmd := exec.Command("nsenter", "--target", strconv.Itoa(c.pid), "--pid", "--mount", "--wd", "sh", "-c", script)
	cmd.Env = slices.Concat(c.Cmd.Env, env)
	return cmd.Run() == nil
}

func TestProcessOneReapsOrphansWhileItWaits(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	startHolder(t, name)
	for _, subcommand := range []string{"lead", "run"} {
		c := startContainer(t, nil, "waiting", subcommand, "--json", name, "true")
		for range 2 { // also after a time without any child
			if !c.probe("sleep 0.05 & sleep 0.05 &") {
				t.Fatal("the probe has failed")
			}
			await.True(t, patience, subcommand+" has reaped the orphans", func() bool { return len(proctest.Children(c.pid)) == 0 })
		}
	}
}

func TestProbesOfTheKubernetesRecipe(t *testing.T) {
	t.Parallel()
	manifest := recipeBlocks(t, "A leader in Kubernetes", "yaml")
	line := strings.Split(regexp.MustCompile(`command: \[redlock, (lead.*)\]`).FindStringSubmatch(manifest)[1], ", ")
	probes := regexp.MustCompile(`command: \[sh, -c, "(.*)"\]`).FindAllStringSubmatch(manifest, -1)
	readiness, liveness := probes[0][1], probes[1][1]
	bin := t.TempDir()
	for name, script := range map[string]string{"scheduler": "exec sleep 1000", "curl": `test -z "$HUNG"`} {
		must(t, writeProgram(filepath.Join(bin, name), []byte("#!/bin/sh\n"+script), 0o755))
	}
	must(t, os.Symlink(binary, filepath.Join(bin, "redlock")))
	env := append(newStore(t, "redis").env(), "PATH="+bin+":"+os.Getenv("PATH"), "REDLOCK_NODE_TIMEOUT=2")
	line = slices.Insert(line, 1, "--json")
	leader := startContainer(t, env, "started", line...)
	standby := startContainer(t, env, "waiting", line...)

	const hung, noStore = "HUNG=1", "REDLOCK_NODES="
	for what, holds := range map[string]bool{
		"the leader is ready":                       leader.probe(readiness),
		"a standby is ready without the service":    standby.probe(readiness, hung),
		"a standby is not ready without the store":  !standby.probe(readiness, noStore),
		"the leader is alive without the store":     leader.probe(liveness, noStore),
		"a standby is alive without either":         standby.probe(liveness, hung, noStore),
		"a leader whose service hangs is not alive": !leader.probe(liveness, hung),
	} {
		if !holds {
			t.Errorf("it is not true that %s", what)
		}
	}
}
