//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/proctest"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/need"
)

const (
	ctrlBackslash = "\x1c"

	underRun    = "$R run $N"
	underLead   = "$R lead $N"
	underNested = "$R run $N $R run $N.inner"
)

var keyNames = map[string]string{ctrlC: "C", ctrlBackslash: "backslash"}

func TestKeysStopTheCallerAsWithoutALock(t *testing.T) {
	t.Parallel()
	callers := map[string]string{
		"bash":   "bash roll.sh",
		"sh":     "sh roll.sh",
		"loop":   rolloutLoop,
		"python": "/usr/bin/python3 roll.py",
		"make":   "make -s",
		// With these the command does not get the terminal.
		"list": "bash list.sh",
		"tee":  "bash roll.sh 2>&1 | tee -i log",
		// tmux leaves these signals ignored.
		"tmux": `sh -c 'trap "" TTIN TTOU; . ./roll.sh'`,
	}
	const usualCallers, allSteps = "bash sh loop python make", "dies cleans-up carries-on"
	for _, c := range []struct{ name, lock, key, callers, steps string }{
		{"run", underRun, ctrlC, usualCallers, allSteps},
		{"run", underRun, ctrlC, "list tee", "dies cleans-up"},
		{"run", underRun, ctrlC, "tmux", "carries-on"},
		{"run", underRun, ctrlBackslash, usualCallers, "dies"},
		{"run", underRun, ctrlBackslash, "sh", "carries-on"},
		{"lead", underLead, ctrlC, "bash", allSteps},
		{"lead", underLead, ctrlBackslash, "sh", "dies"},
		{"nested", underNested, ctrlC, "bash", "dies cleans-up"},
		{"nested", underNested, ctrlC, "tee", "dies"},
	} {
		for caller := range strings.FieldsSeq(c.callers) {
			for step := range strings.FieldsSeq(c.steps) {
				t.Run(strings.Join([]string{c.name, keyNames[c.key], caller, step}, "-"), func(t *testing.T) {
					t.Parallel()
					if caller == "python" {
						need.Installed(t, need.Python)
					}
					wantAsWithoutLock(t, c.lock, step, func(r rollout) outcome {
						r.enter(callers[caller])
						r.awaitStep()
						if step == "dies" || caller == "loop" { // an interactive shell does not get the signal
							r.send(c.key)
						} else {
							r.pressAndAwaitCaller(c.key)
						}
						got := r.finish()
						if c.key == ctrlC && step == "dies" && got.hosts != "1" {
							t.Errorf("the hosts %q were touched (with a lock: %t), want only host 1", got.hosts, r.locked)
						}
						if caller != "python" { // subprocess.run kills a child that takes a quarter of a second
							r.awaitRelease()
						}
						if caller == "make" {
							got.code = "" // 2 or 130, depending on whether make has just reaped its child
						}
						return got
					})
				})
			}
		}
	}
}

// Ctrl-C also counts if the terminal is none of redlock's standard streams.
func TestKeyWithAllStreamsRedirected(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ script, state string }{{"quiet.sh", "running"}, {"quiet.sh", "waiting"}, {"logs.sh", "waiting"}} {
		wantAsWithoutLock(t, underRun, "dies", func(r rollout) (code string) {
			if c.state == "waiting" && r.locked {
				startHolder(t, r.lockName())
			}
			r.enter("bash " + c.script)
			await.True(t, patience, "the first step is "+c.state, func() bool { return r.read("log")+r.read("out")+r.read("err") != "" })
			r.send(ctrlC)
			return r.finish().code
		})
	}
}

// redlock releases the lock, and then dies of the signal. A shell's exit code would not tell that from exit 130.
func TestKeyEndsRedlockByItsSignal(t *testing.T) {
	t.Parallel()
	for key, sig := range map[string]syscall.Signal{ctrlC: syscall.SIGINT, ctrlBackslash: syscall.SIGQUIT} {
		name := lockName(t)
		c := newConsole(t, command(t, nil, "run", name, "sh", "-c", `ulimit -c 0; echo "pid<$$>"; exec sleep 1000`))
		c.awaitWitness(c.pid())
		c.send(key)
		if status := c.wait(); status.Signal() != sig || status.CoreDump() {
			t.Errorf("got %v, want death by %v without a core dump", c.cmd.ProcessState, sig)
		}
		if n := heldOn(t, sharedNodes(t), name); n > 2 {
			t.Errorf("%v: %d nodes still have the lock", sig, n)
		}
	}
}

// The shell takes the terminal back when flock dies, which is before redlock has released the lock.
func TestKeyStopsAScriptWhoseParentHasDied(t *testing.T) {
	t.Parallel()
	wantAsWithoutLock(t, underRun, "dies", func(r rollout) (hosts string) {
		r.enter("flock hosts bash roll.sh")
		r.awaitStep()
		script := proctest.Children(r.caller())[0]
		r.send(ctrlC)
		await.True(t, patience, "the script has ended", func() bool { return !alive(script) })
		return r.read("touched")
	})
}

// When the caller dies, the user's shell takes the terminal. If redlock took it back from the command at the same
// moment, the shell could lose it and exit. So a command gets some time to die before the caller learns of the key.
func TestCallerGetsAKeyLaterThanTheCommand(t *testing.T) {
	t.Parallel()
	r := newRollout(t, underRun, "carries-on")
	r.enter("sh roll.sh")
	r.awaitStep()
	pressed := time.Now()
	r.send(ctrlBackslash) // sh dies of this one without waiting for its child
	r.expect("ready> ")
	if took := time.Since(pressed); took < 70*time.Millisecond {
		t.Errorf("the caller died after %v, while the command still had the terminal", took)
	}
	must(t, os.Remove(r.cmd.Dir+"/busy"))
	r.awaitRelease()
}

func TestSignalsThatTheCommandSendsItself(t *testing.T) {
	t.Parallel()
	for name, line := range map[string]string{
		"to itself, in a typed loop": rolloutLoop,
		"to itself, in a script":     "bash roll.sh",
		"to the group of timeout":    `sh -c '$LOCK timeout -s INT 3 sleep 1000; echo $? >touched'`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantAsWithoutLock(t, underRun, "raises", func(r rollout) outcome {
				r.enter(line)
				return r.finish()
			})
		})
	}
}

// Without a lock, timeout would leave the script's group, and the key would reach only the script.
func TestKeyStopsAScriptWhoseCommandIsTimeout(t *testing.T) {
	t.Parallel()
	for _, step := range []string{"dies", "cleans-up"} {
		r := newRollout(t, underRun+" timeout 1000", step)
		r.enter("sh roll.sh")
		timeout := parent(t, r.pid())
		r.awaitWitness(timeout)
		await.True(t, patience, "timeout waits for its child", func() bool { return timesAsleep(timeout) != "" })
		r.send(ctrlC)
		if got := r.finish(); got.hosts != "1" {
			t.Errorf("%s: got %+v, want only host 1", step, got)
		}
	}
}

// One redlock has lent the terminal. If the other stopped the whole job to get it, the first could not renew its lease.
func TestPromptDoesNotStopASiblingRedlock(t *testing.T) {
	t.Parallel()
	r := newRollout(t, underRun, "carries-on")
	r.enter(`bash -c '(until [ -e go ]; do sleep 0.05; done; $LOCK.other sh asks 1) & $LOCK sh $STEP 1; exit'`)
	sibling := redlockOf(t, r.awaitStep())
	touch(t, r.cmd.Dir+"/go")
	asker := redlockOf(t, r.pid())
	t.Cleanup(func() { _ = syscall.Kill(asker, syscall.SIGKILL) })
	await.True(t, patience, "the redlock that needs the terminal has stopped", func() bool { return stopped(asker) })
	awaitIdle(t, sibling)
}

// The command stops because it needs the terminal, and each level above it has to learn that.
func TestPromptFromTheBackground(t *testing.T) {
	t.Parallel()
	t.Run("nested in a pipeline", func(t *testing.T) {
		t.Parallel()
		wantAsWithoutLock(t, underNested, "asks", func(r rollout) outcome {
			r.enter("bash roll.sh | cat")
			r.pid()
			r.enter("yes")
			r.expect("[yes]")
			return r.finish()
		})
	})
	t.Run("in a script", func(t *testing.T) {
		t.Parallel()
		wantAsWithoutLock(t, underRun, "asks", func(r rollout) outcome {
			r.enter("bash roll.sh &")
			pid := r.pid()
			r.promptUntil("Stopped")
			r.enter("fg")
			await.True(t, patience, "the step continues", func() bool { return !stopped(pid) })
			r.enter("yes")
			r.expect("[yes]")
			return r.finish()
		})
	})
}

// idleStates are the ways in which redlock can wait without a command. Each returns a shell in which a roll-out has
// reached that state.
var idleStates = map[string]func(t *testing.T) rollout{
	"waiting": func(t *testing.T) rollout { return behindHolder(t, "$R run --json $N") },
	"standby": func(t *testing.T) rollout { return behindHolder(t, "$R lead --json $N") },
	"minimum hold": func(t *testing.T) rollout {
		r := newRollout(t, "$R run --json --min-hold 1000 $N", "ends")
		r.enter("bash roll.sh")
		r.expect(`"kept"`)
		return r
	},
	"deposed leader": func(t *testing.T) rollout {
		r := newRollout(t, "$R lead --json --ttl "+shortTTL+" $N", "dies")
		r.enter("bash roll.sh")
		r.awaitStep()
		rival := start(t, "run", "--json", r.lockName(), "sleep", "1000")
		rival.AwaitEvent("waiting")
		run(t, "break", r.lockName()).mustSucceed(t)
		r.expect(`"waiting"`)
		return r
	},
}

func behindHolder(t *testing.T, lock string) rollout {
	r := newRollout(t, lock, "ends")
	startHolder(t, r.lockName())
	r.enter("bash roll.sh")
	r.expect(`"waiting"`)
	return r
}

// Without a command, redlock stops and dies like sleep(1).
func TestKeysWhileNoCommandRuns(t *testing.T) {
	t.Parallel()
	story := func(r rollout) outcome {
		r.t.Helper()
		sleeper := proctest.Children(r.caller())[0]
		r.send(ctrlZ)
		r.expect("Stopped")
		await.True(r.t, patience, "the script's child has stopped", func() bool { return stopped(sleeper) })
		r.expect("ready> ")
		r.enter("fg")
		await.True(r.t, patience, "it continues", func() bool { return !stopped(sleeper) })
		r.send(ctrlC)
		return r.finish()
	}
	reference := newRollout(t, noLock, "dies")
	reference.enter("bash roll.sh")
	reference.awaitStep()
	want := story(reference)
	for name, reach := range idleStates {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := story(reach(t)); got.code != want.code || strings.Contains(got.hosts, "2") {
				t.Errorf("got %+v, but %+v without a lock", got, want)
			}
		})
	}
}

// The store enforces the hold, so an interrupted script need not wait for it.
func TestKeyDoesNotWaitForAMinimumHold(t *testing.T) {
	t.Parallel()
	wantAsWithoutLock(t, "$R run --min-hold 1000 $N", "cleans-up", func(r rollout) outcome {
		r.enter("$LOCK sh $STEP 1")
		r.awaitStep()
		r.send(ctrlC)
		got := r.finish()
		if r.locked {
			wantKept(t, run(t, "run", "-n", r.lockName(), "true"))
		}
		return got
	})
}

// A signal to redlock alone is not a key, even in the foreground of a terminal.
func TestSignalFromAProgramGivesAnExitCode(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGQUIT} {
		name := lockName(t)
		args := []string{"run", name, "sh", "-c", `ulimit -c 0; echo "pid<$$>"; exec sleep 1000`}
		holder := newConsole(t, command(t, nil, args...))
		holder.pid()
		waiter := newConsole(t, command(t, nil, args...))
		waiter.expect("waiting")
		for _, c := range []*console{waiter, holder} {
			must(t, c.cmd.Process.Signal(sig))
			if c.wait().ExitStatus() != 128+int(sig) {
				t.Errorf("got %v, want exit code %d", c.cmd.ProcessState, 128+sig)
			}
		}
	}
}

func TestEachCtrlCReachesTheCommandOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ lock, pipe string }{{underRun, ""}, {underLead, ""}, {underRun, " | tee -i log"}} {
		sh := newRollout(t, c.lock, "counts")
		sh.enter("$LOCK sh $STEP" + c.pipe)
		pid := sh.awaitStep()
		for n := range 2 {
			sh.send(ctrlC)
			sh.expect(fmt.Sprintf("got<%d>", n+1))
			awaitIdle(t, redlockOf(t, pid))
			// redlock handles its signals in turn, so it has finished with INT once it has forwarded this one.
			must(t, syscall.Kill(redlockOf(t, pid), syscall.SIGWINCH))
			sh.expect("resized")
			forwarded := time.Now()
			await.True(t, patience, "a key is no longer a repetition", func() bool { return time.Since(forwarded) > 100*time.Millisecond })
		}
		must(t, syscall.Kill(pid, syscall.SIGUSR1))
		sh.expect("total<2>")
	}
}

func TestCtrlZAndFgAsWithoutALock(t *testing.T) {
	t.Parallel()
	for name, lock := range map[string]string{"run": underRun, "lead": underLead, "nested": underNested} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantAsWithoutLock(t, lock, "dies", func(r rollout) outcome {
				r.enter("bash roll.sh")
				pid := r.awaitStep()
				terminalOwner, script := r.foreground(), r.caller()
				r.send(ctrlZ)
				r.expect("Stopped")
				r.expect("ready> ")
				await.True(t, patience, "all have stopped", func() bool { return stopped(pid) && stopped(proctest.Children(script)[0]) })
				r.enter("fg")
				await.True(t, patience, "the step continues", func() bool { return !stopped(pid) && r.foreground() == terminalOwner })
				r.send(ctrlC)
				return r.finish()
			})
		})
	}
}

// Under ssh -t no shell passes a hang-up on. The kernel signals only the session's leader and the foreground group.
func TestHangUpStopsTheCallerAsWithoutALock(t *testing.T) {
	t.Parallel()
	for name, line := range map[string]string{"interactive": "bash roll.sh", "ssh": "exec sh -c 'bash roll.sh; exit'"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantAsWithoutLock(t, underRun, "cleans-up", func(r rollout) (hosts string) {
				r.enter(line)
				step := r.awaitStep()
				if r.locked {
					step = redlockOf(t, step)
				}
				script := parent(t, step)
				r.pty.Close()
				await.True(t, patience, "the script and its step have ended", func() bool { return !alive(script) && !alive(step) })
				r.awaitRelease()
				return r.read("touched")
			})
		})
	}
}

// A pager after the pipe keeps the terminal while the command runs, whichever shell has started it.
func TestPagerAsWithoutALock(t *testing.T) {
	t.Parallel()
	need.Installed(t, need.Less)
	const pipeline = `$LOCK sh -c "seq 1001 1100; ` + whileBusy + `" | less`
	for name, line := range map[string]string{"typed": pipeline, "in a script": "sh -c '" + pipeline + "'"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			wantAsWithoutLock(t, underRun, "ends", func(r rollout) outcome {
				r.enter("stty rows 24 cols 200; " + line)
				r.expect("1023")
				r.send(" ")
				r.expect("1046")
				r.send("q")
				return r.finish()
			})
		})
	}
}

// The manual's way to keep a log: the whole pipeline runs in the foreground, where Ansible expects its prompts.
func TestPipelineUnderTheLockIsInTheForeground(t *testing.T) {
	t.Parallel()
	r := newRollout(t, underRun, "cleans-up")
	r.enter(`$LOCK -c 'sh $STEP 1 | tee log'`)
	group, err := syscall.Getpgid(r.pid())
	if fg := r.foreground(); err != nil || fg != group {
		t.Errorf("group %d has the terminal, not the command's %d (%v)", fg, group, err)
	}
}

// An interactive shell keeps Ctrl-C to itself, because it normally moves into a process group of its own.
func TestCtrlCAtThePromptOfAShellUnderTheLock(t *testing.T) {
	t.Parallel()
	wantAsWithoutLock(t, underRun, "ends", func(r rollout) outcome {
		r.enter(`sh -c 'PS1="inner$((1))> " $LOCK bash --norc --noediting -i; sh ends 1'`)
		r.expect("inner1> ")
		r.enter(`echo "pid<$$>"`)
		shell := r.awaitStep()
		r.expect("inner1> ")
		r.send(ctrlC)
		r.expect("inner1> ")
		if r.locked { // a person would not exit before redlock has dealt with the key
			awaitIdle(t, redlockOf(t, shell))
		}
		r.enter("exit 0")
		return r.finish()
	})
}

// awaitIdle waits until redlock has dealt with a key: first its witnesses sleep, and then redlock itself.
func awaitIdle(t *testing.T, redlock int) {
	t.Helper()
	for _, pid := range append(proctest.Children(redlock), redlock) {
		await.True(t, patience, "the process is idle", func() bool { return strings.Trim(string(threadStates(t, pid)), "S") == "" })
	}
}

func TestCtrlCWhereNoShellIsInstalled(t *testing.T) {
	t.Parallel()
	if err := exec.Command("unshare", "--mount", "true").Run(); err != nil {
		t.Skip("this user may not create a mount namespace:", err)
	}
	const hideShells = `for s in sh dash bash; do mount --bind /dev/null /bin/$s; done; /bin/sh -c "" && exit 9`
	wantAsWithoutLock(t, underRun, "ends", func(r rollout) outcome {
		r.enter(`unshare --mount bash -c '` + hideShells + `; for h in 1 2; do echo $h >>touched; $LOCK sed "s/.*/[&]/"; done'`)
		r.enter("line")
		r.expect("[line]")
		if r.locked {
			r.awaitWitness(r.foreground())
		}
		r.send(ctrlC)
		return r.finish()
	})
}

// redlock and its helpers ignore several signals for their own purposes.
func TestCommandInATerminalIgnoresNoMoreSignals(t *testing.T) {
	t.Parallel()
	wantAsWithoutLock(t, underRun, "ends", func(r rollout) string {
		r.enter("$LOCK sed -n 's/^SigIgn://w ignored' /proc/self/status")
		r.finish()
		return r.read("ignored")
	})
}

func TestNoWitnessWithoutATerminal(t *testing.T) {
	t.Parallel()
	cmd := command(t, nil, "run", lockName(t), "sh", "-c", "echo $PPID; exec sleep 1000")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	p := startCommand(t, cmd)
	guardian := number(t, p.Line())
	if children := proctest.Children(cmd.Process.Pid); len(children) != 1 || children[0] != guardian {
		t.Errorf("redlock has the children %v, want only its guardian %d", children, guardian)
	}
}

// xargs dies of Ctrl-C at once. Its tool has received the key and needs no TERM, unlike a background process.
func TestCtrlCDoesNotCutACleanUpShort(t *testing.T) {
	t.Parallel()
	const tool = `trap 'until [ -e terminated ]; do sleep 0.02; done; sleep 0.2; echo "cleaned<>"; exit' INT
sh -c 'trap ": >terminated; exit" TERM; echo "pid<$$>"; while :; do sleep 0.02; done' &
while :; do sleep 0.02; done`
	for _, from := range []string{"the terminal", "redlock"} {
		cmd := command(t, nil, "run", "--ttl", "30", "--grace", "10", lockName(t), "xargs", "-a", "/dev/null", "sh", "-c", tool)
		cmd.Dir = t.TempDir()
		c := newConsole(t, cmd)
		c.awaitWitness(parent(t, parent(t, c.pid())))
		if from == "redlock" {
			must(t, cmd.Process.Signal(syscall.SIGINT))
		} else {
			c.send(ctrlC)
		}
		c.expect("cleaned<>")
		c.wait()
	}
}

func TestAProcessThatSurvivesCtrlCGetsTermBeforeKill(t *testing.T) {
	t.Parallel()
	const tool = `trap : INT; trap 'echo "terminated<>"; exit' TERM; echo "pid<$$>"; while :; do sleep 0.02; done`
	c := newConsole(t, command(t, nil, "run", "--ttl", "30", "--grace", "2", lockName(t), "xargs", "-a", "/dev/null", "sh", "-c", tool))
	c.awaitWitness(parent(t, c.pid()))
	c.send(ctrlC)
	c.expect("terminated<>")
	c.wait()
}
