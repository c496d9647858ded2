//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/proctest"
	"example.com/redlock/internal/testkit/await"
)

// firstHost begins each step of a roll-out. Only the step for host 1 lasts, until it is interrupted.
const firstHost = `echo $1 >>touched; [ $1 = 1 ] || exit 0; `

// whileBusy keeps a step running until the test removes a file.
const whileBusy = `while [ -e busy ]; do sleep 0.05; done`

// rolloutFiles are a roll-out to two hosts, for several callers. Each runs `$LOCK sh $STEP HOST`.
var rolloutFiles = map[string]string{
	"dies":       firstHost + `echo "pid<$$>"; exec sleep 1000`,
	"cleans-up":  firstHost + `trap '` + whileBusy + `; exit 1' INT QUIT; trap 'exit 1' HUP; echo "pid<$$>"; while :; do sleep 0.05; done`,
	"carries-on": firstHost + `trap 'over=1' INT QUIT; echo "pid<$$>"; until [ "$over" ]; do sleep 0.05; done; ` + whileBusy,
	"ends":       `echo $1 >>touched`,

	"counts": `trap 'n=$((n+1)); echo "got<$n>"' INT; trap 'echo resized' WINCH; trap 'echo "total<$n>"; exit' USR1
echo "pid<$$>"; while :; do sleep 0.05; done`,

	"raises": firstHost + `kill -INT $$`,
	"asks":   firstHost + `echo "pid<$$>"; read x </dev/tty; echo "[$x]"`,

	"busy": "",

	"roll.sh":  rolloutLoop,
	"quiet.sh": `for h in 1 2; do { $LOCK sh $STEP $h </dev/null 2>&1; } >>log; done`,
	"hosts":    "1\n2\n",
	"list.sh":  `while read h; do $LOCK sh $STEP $h; done <hosts`,
	"logs.sh":  `exec > >(tee -i out) 2> >(tee -i err >&2); . ./list.sh`,
	"Makefile": "all:\n\t$(LOCK) sh $(STEP) 1\n\t$(LOCK) sh $(STEP) 2\n",
	"roll.py": `import os, subprocess
for h in "12":
    subprocess.run(os.environ["LOCK"].split() + ["sh", os.environ["STEP"], h])
`,
}

const rolloutLoop = `for h in 1 2; do $LOCK sh $STEP $h; done`

// noLock stands in for redlock in the run that a test compares with.
const noLock = "env"

// rollout is an interactive shell in a directory with rolloutFiles.
type rollout struct {
	*console
	locked bool
}

// outcome is what a user sees of a roll-out.
type outcome struct {
	// hosts are those that were touched.
	hosts string
	// code is the caller's exit code.
	code string
}

// newRollout returns a shell with the variables LOCK and STEP. In lock, $R is redlock and $N the name of a new lock.
func newRollout(t *testing.T, lock, step string) rollout {
	t.Helper()
	r := rollout{newShell(t), lock != noLock}
	for name, text := range rolloutFiles {
		must(t, os.WriteFile(filepath.Join(r.cmd.Dir, name), []byte(text), 0o600))
	}
	r.enter(`ulimit -c 0; export LOCK="` + lock + `" STEP=` + step)
	r.expect("ready> ")
	return r
}

// wait waits until the console's program has ended, and returns how.
func (c *console) wait() syscall.WaitStatus {
	c.t.Helper()
	await.True(c.t, patience, "the program has ended", func() bool { return !alive(c.cmd.Process.Pid) })
	_ = c.cmd.Wait()
	return c.cmd.ProcessState.Sys().(syscall.WaitStatus)
}

func (c *console) enter(line string) {
	c.t.Helper()
	c.send(line + "\n")
}

// lockName returns the value of $N.
func (c *console) lockName() string {
	i := slices.IndexFunc(c.cmd.Env, func(v string) bool { return strings.HasPrefix(v, "N=") })
	return strings.TrimPrefix(c.cmd.Env[i], "N=")
}

// awaitStep waits until the step for the first host is under way, and returns its process id.
func (r rollout) awaitStep() int {
	r.t.Helper()
	pid := r.pid()
	if r.locked {
		r.awaitWitness(pid)
	}
	return pid
}

// awaitWitness waits until redlock watches a command that has the terminal. That begins a moment after the command's
// start, and a test that reacts to the command's first output can hit that moment.
func (c *console) awaitWitness(command int) {
	c.t.Helper()
	if c.foreground() != command {
		return
	}
	await.True(c.t, patience, "the witness has joined the command", func() bool {
		return slices.ContainsFunc(proctest.Children(redlockOf(c.t, command)), func(child int) bool {
			group, _ := syscall.Getpgid(child)
			return group == command
		})
	})
}

// redlockOf returns the redlock that runs a command. The guardian is between them.
func redlockOf(t *testing.T, command int) int { return parent(t, parent(t, command)) }

// caller returns the first process of the shell's job.
func (r rollout) caller() int {
	r.t.Helper()
	group, err := syscall.Getpgid(proctest.Children(r.cmd.Process.Pid)[0])
	must(r.t, err)
	return group
}

// pressAndAwaitCaller presses a key, and waits until the caller has reacted. bash treats a step that exits before
// that as if it had died of the signal.
func (r rollout) pressAndAwaitCaller(key string) {
	r.t.Helper()
	caller := r.caller()
	var before string
	await.True(r.t, patience, "the caller waits for its step", func() bool {
		before = timesAsleep(caller)
		return before != ""
	})
	r.send(key)
	await.True(r.t, patience, "the caller has reacted", func() bool {
		now := timesAsleep(caller)
		return !alive(caller) || now != "" && now != before
	})
}

var sleeps = regexp.MustCompile(`(?s)\nState:\tS.*\nvoluntary_ctxt_switches:\t(\d+)`)

// timesAsleep returns how often a process has gone to sleep, or "" unless it sleeps now.
func timesAsleep(pid int) string {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if m := sleeps.FindSubmatch(status); m != nil {
		return string(m[1])
	}
	return ""
}

// awaitRelease waits until no majority has the lock, which is sooner than its lease could expire.
func (r rollout) awaitRelease() {
	r.t.Helper()
	await.True(r.t, patience, "the lock is free", func() bool { return heldOn(r.t, sharedNodes(r.t), r.lockName()) <= 2 })
}

// read returns the words in a file of the roll-out.
func (r rollout) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(r.cmd.Dir, name))
	return strings.Join(strings.Fields(string(text)), " ")
}

var saidCode = regexp.MustCompile(`code<(\d+)>`)

// finish lets the step end, and waits for the caller.
func (r rollout) finish() outcome {
	r.t.Helper()
	must(r.t, os.Remove(filepath.Join(r.cmd.Dir, "busy")))
	r.expect("ready> ")
	from := r.from
	r.enter(`echo "code<$?>"`)
	r.expect("ready> ")
	return outcome{hosts: r.read("touched"), code: saidCode.FindStringSubmatch(r.seen.String()[from:])[1]}
}

// wantAsWithoutLock plays a story twice, with lock and with noLock, and compares the results.
func wantAsWithoutLock[T comparable](t *testing.T, lock, step string, story func(rollout) T) {
	t.Helper()
	want := story(newRollout(t, noLock, step))
	if got := story(newRollout(t, lock, step)); got != want {
		t.Errorf("got %+v, but %+v without a lock", got, want)
	}
}
