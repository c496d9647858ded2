//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"example.com/redlock/internal/testkit/await"
	"golang.org/x/sys/unix"
)

// Each signal reaches the command and its subprocesses. redlock waits for the command, releases the lock and exits
// with 128+n. No process survives.
// Faults: B119.
func TestSignalsAreForwarded(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2} {
		t.Run(sig.String(), func(t *testing.T) {
			name := lockName(t)
			// The shell is without job control: what it starts is in its group.
			p := start(t, "run", name, "sh", "-c", "sleep 1000 & echo $! $$; wait")
			var inner, outer int
			fmt.Sscan(p.Line(), &inner, &outer)
			p.Signal(sig)
			p.WantExit(128 + int(sig))
			wantDead(t, outer)
			// INT and QUIT are ignored in what a shell starts in the background;
			// a command that wants them to end has to see to it.
			if sig != syscall.SIGINT && sig != syscall.SIGQUIT {
				await.True(t, patience, "end of the command's own child", func() bool { return !alive(inner) })
			} else if alive(inner) {
				_ = syscall.Kill(inner, syscall.SIGKILL)
			}
			if n := heldOn(t, sharedNodes(t), name); n > 2 {
				t.Errorf("%d nodes still have the lock", n)
			}
		})
	}
}

// A command that handles a signal decides itself, also about its code.
func TestSignalsHandledByTheCommand(t *testing.T) {
	t.Parallel()
	for _, sig := range []string{"INT", "TERM", "HUP", "QUIT", "USR1", "USR2", "WINCH"} {
		t.Run(sig, func(t *testing.T) {
			p := start(t, "run", lockName(t), "sh", "-c",
				fmt.Sprintf(`trap 'echo got; exit 9' %s; echo; while :; do sleep 0.05; done`, sig))
			p.Line()
			p.Signal(unix.SignalNum("SIG" + sig))
			if got := p.Line(); got != "got" {
				t.Errorf("the command printed %q, want \"got\" from its trap", got)
			}
			p.WantExit(9)
		})
	}
}

// A signal that is ignored where redlock is started stays so, as nohup(1) wants.
func TestIgnoredSignalsStayIgnored(t *testing.T) {
	t.Parallel()
	cmd := command(t, nil)
	cmd.Path = "/bin/sh"
	cmd.Args = []string{"sh", "-c", fmt.Sprintf(`trap '' HUP; exec %s run "$0" sh -c 'kill -HUP $$; echo alive; read x'`, binary), lockName(t)}
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p := startCommand(t, cmd)
	if got := p.Line(); got != "alive" {
		t.Fatalf("the command printed %q, want alive", got)
	}
	p.Signal(syscall.SIGHUP)
	fmt.Fprintln(stdin, "done")
	p.WantExit(0)
}

// A signal ends the wait for a lock; nothing stays behind.
func TestSignalWhileWaiting(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	holder := startHolder(t, name)
	for _, sig := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1} {
		waiter := start(t, "run", "-v", name, "echo", "must not run")
		waiter.AwaitStderr("waiting")
		waiter.Signal(sig)
		waiter.WantExit(128 + int(sig))
		if out := waiter.Rest(); out != "" {
			t.Errorf("%v: it ran: %q", sig, out)
		}
	}
	holder.Signal(syscall.SIGTERM)
	holder.WantExit(143)
	// Had a waiter left a key, this would have to wait for its TTL.
	run(t, "run", "-n", name, "true").want(t, 0, "")
	await.True(t, patience, "no node has the lock", func() bool { return heldOn(t, sharedNodes(t), name) == 0 })
}

// A signal while no node answers ends the wait as well.
func TestSignalWhileNoQuorum(t *testing.T) {
	t.Parallel()
	p := start(t, "run", "--nodes", "redis://127.0.0.1:1", "--connect-wait", "1000", "n", "true")
	p.AwaitStderr("waiting")
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
}

func touch(t *testing.T, path string) {
	t.Helper()
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

// The commands of these tests fork nothing: a shell that is stopped while it
// waits in vfork(2) is not seen to stop, by any parent.

// TSTP stops the command and then redlock, which on CONT continues the command.
func TestStopAndContinue(t *testing.T) {
	t.Parallel()
	for _, target := range []string{"redlock", "command"} {
		t.Run(target, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "go on")
			p := startEnv(t, []string{helperEnv + "=until", "CLI_TEST_FILE=" + file}, "run", lockName(t), os.Args[0])
			child := number(t, p.Line())
			if target == "redlock" {
				p.Signal(syscall.SIGTSTP)
			} else if err := syscall.Kill(child, syscall.SIGSTOP); err != nil {
				t.Fatal(err)
			}
			await.True(t, patience, "both have stopped", func() bool { return stopped(child) && stopped(p.Cmd.Process.Pid) })
			p.Signal(syscall.SIGCONT)
			await.True(t, patience, "both go on", func() bool { return !stopped(child) && !stopped(p.Cmd.Process.Pid) })
			touch(t, file)
			p.WantExit(5)
		})
	}
}

// CONT to the command alone continues redlock, too, at any moment: cpulimit(1) stops and
// continues a process many times a second.
func TestContinuedCommandHasItsLock(t *testing.T) {
	t.Parallel()
	p, worker, end := startWorker(t, "exec WORKER", "run", lockName(t))
	for range 10 {
		await.True(t, patience, "the command has stopped", func() bool {
			if stopped(worker) {
				return true
			}
			_ = syscall.Kill(worker, syscall.SIGSTOP) // redlock's answer to the last CONT may undo one
			return false
		})
		_ = syscall.Kill(worker, syscall.SIGCONT)
	}
	touch(t, end)
	await.True(t, patience, "both go on to their end", func() bool {
		if stopped(worker) { // the last CONT may have come just before redlock stopped all
			_ = syscall.Kill(worker, syscall.SIGCONT)
		}
		return p.Ended()
	})
	p.WantExit(5)
}

// CONT to any other process of the command also continues redlock.
func TestContinuedWorkerHasItsLock(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", "--ttl", shortTTL, lock)
	p.Signal(syscall.SIGTSTP)
	await.True(t, patience, "both have stopped", func() bool { return stopped(worker) && stopped(p.Cmd.Process.Pid) })
	run(t, "run", lock, "true").want(t, 0, "")
	_ = syscall.Kill(worker, syscall.SIGCONT)
	p.WantExit(79)
	wantDead(t, worker)
}

// If a suspended command is continued or ends after other clients have held the lock, redlock wakes up, and the
// command does not keep running.
func TestStoppedCommandWithoutALock(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGCONT, syscall.SIGKILL} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			lock := lockName(t)
			p, worker, _ := startWorker(t, "exec WORKER", "run", "--ttl", shortTTL, lock)
			_ = syscall.Kill(worker, syscall.SIGSTOP)
			await.True(t, patience, "both have stopped", func() bool { return stopped(worker) && stopped(p.Cmd.Process.Pid) })
			run(t, "run", lock, "true").want(t, 0, "")
			_ = syscall.Kill(worker, sig)
			p.WantExit(79)
			wantDead(t, worker)
		})
	}
}

// If the lease expired during the suspension, the command is not continued.
func TestContinueAfterTheLeaseHasEnded(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	p := start(t, "run", "--json", "--ttl", shortTTL, name, "sh", "-c", "echo $$; exec sleep 1000")
	child := number(t, p.Line())
	p.Signal(syscall.SIGTSTP)
	await.True(t, patience, "both have stopped", func() bool { return stopped(child) && stopped(p.Cmd.Process.Pid) })
	// Another client acquires the lock, which proves that the lease has expired.
	run(t, "run", name, "true").want(t, 0, "")
	p.Signal(syscall.SIGCONT)
	p.WantExit(79)
	wantDead(t, child)
	if _, termed := p.Event("killed"); !termed {
		t.Error("a command without a lease must be killed at once")
	}
}

// While redlock is stopped its lease may be broken; on CONT it asks first.
func TestContinueAfterABreak(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	p := start(t, "run", name, "sh", "-c", "echo $$; exec sleep 1000")
	child := number(t, p.Line())
	p.Signal(syscall.SIGTSTP)
	await.True(t, patience, "both have stopped", func() bool { return stopped(child) && stopped(p.Cmd.Process.Pid) })
	run(t, "break", "--now", name).mustSucceed(t)
	p.Signal(syscall.SIGCONT)
	p.WantExit(79)
}

// redlock ends with its command, and a terminal or a reader that goes away does not leave a lock that is renewed
// forever.
// Faults: B118.
func TestRenewalsEndWithTheCommand(t *testing.T) {
	t.Parallel()
	name := lockName(t)
	cmd := command(t, nil, "run", name, "cat")
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p := startCommand(t, cmd)
	await.True(t, patience, "the lock is held", func() bool { return heldOn(t, sharedNodes(t), name) >= 3 })
	stdin.Close() // EOF is the command's to notice
	p.WantExit(0)
	await.True(t, patience, "the lock is gone", func() bool { return heldOn(t, sharedNodes(t), name) == 0 })

	// redlock survives if the reader of its stderr exits.
	q := command(t, nil)
	q.Path = "/bin/sh"
	q.Args = []string{"sh", "-c", fmt.Sprintf(`{ { %s run -v "$0" sh -c 'sleep 0.2; exit 4'; echo $? >&3; } 2>&1 >/dev/null | true; } 3>&1`, binary), name}
	p = startCommand(t, q)
	if got := p.Line(); got != "4" {
		t.Errorf("redlock's exit code is %s, want the command's 4", got)
	}
}

// An orderly stop leaves no lock for its TTL, which is longer than the test's patience.
// Faults: B125.
func TestStopFreesAtOnce(t *testing.T) {
	t.Parallel()
	const holders = 3
	name := lockName(t)
	var ps []*process
	for i := range holders {
		ps = append(ps, start(t, "run", fmt.Sprintf("%s/%d", name, i), "sh", "-c", "echo; exec sleep 1000"))
	}
	for _, p := range ps {
		p.Line()
	}
	for _, p := range ps {
		p.Signal(syscall.SIGTERM)
	}
	for i, p := range ps {
		p.WantExit(143)
		// A node that was too busy to answer in time may still be carrying it out.
		await.True(t, patience, "no node has the lock", func() bool { return heldOn(t, sharedNodes(t), fmt.Sprintf("%s/%d", name, i)) == 0 })
	}
}
