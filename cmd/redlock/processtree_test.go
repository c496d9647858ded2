//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"example.com/redlock/cmd/redlock/internal/proctest"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testutil/testaid"
	"golang.org/x/sys/unix"
)

// startWorker starts a redlock whose command is script, in which WORKER stands for a
// program that says its process id and runs until the file end is there.
func startWorker(t *testing.T, script string, args ...string) (p *process, worker int, end string) {
	t.Helper()
	end = filepath.Join(t.TempDir(), "end")
	script = strings.ReplaceAll(script, "WORKER", "'"+os.Args[0]+"'")
	p = startEnv(t, []string{helperEnv + "=until", "CLI_TEST_FILE=" + end}, append(args, "sh", "-c", script)...)
	worker = number(t, p.Line())
	t.Cleanup(func() { _ = syscall.Kill(worker, syscall.SIGKILL) }) // if redlock has not
	return p, worker, end
}

// Work in its own process group is stopped before another client gets the lock, however the lock ended.
func TestWorkInItsOwnGroupIsStopped(t *testing.T) {
	t.Parallel()
	const daemon = "(setsid WORKER &); sleep 1000"
	signal := func(sig syscall.Signal) func(t *testing.T, p *process, lock string) {
		return func(_ *testing.T, p *process, _ string) { p.Signal(sig) }
	}
	for _, c := range []struct {
		name, script string
		flags        []string
		cause        func(t *testing.T, p *process, lock string)
		code         int
	}{
		{"timeout", "timeout 600 WORKER; echo next", []string{"--max-hold", "5"}, nil, 124},
		{"job control", "set -m; WORKER & wait", []string{"--max-hold", "5"}, nil, 124},
		{"daemon", daemon, []string{"--max-hold", "5"}, nil, 124},
		{"broken lock", daemon, nil, func(t *testing.T, p *process, lock string) { run(t, "break", lock) }, 79},
		{"TERM to redlock", daemon, nil, signal(syscall.SIGTERM), 143},
		{"KILL to redlock", daemon, nil, signal(syscall.SIGKILL), -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			lock := lockName(t)
			p, worker, _ := startWorker(t, c.script, append(append([]string{"run", "--ttl", shortTTL}, c.flags...), lock)...)
			if c.cause != nil {
				c.cause(t, p, lock)
			}
			run(t, "run", lock, "true").want(t, 0, "")
			if alive(worker) {
				t.Error("the worker is still running while another client has the lock")
			}
			p.WantExit(c.code)
		})
	}
}

// A process that has ended before it gets KILL may have forked another one.
func TestProcessesThatForkAndEndAreStopped(t *testing.T) {
	// Its processes would starve other tests, so none runs beside it.
	const hoppers = 6
	script := strings.Repeat("setsid '"+os.Args[0]+"' & ", hoppers) + "sleep 1000"
	p := startEnv(t, []string{helperEnv + "=hop"}, "run", "--json", "--grace", "0.2", lockName(t), "sh", "-c", script)
	for range hoppers {
		p.Line()
	}
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
	if e, ok := p.Event("survived"); ok {
		t.Errorf("got the event %+v, want no process to survive", e)
	}
}

// A redlock that hangs cannot stop its command in time, so its guardian does.
func TestHangingRedlockIsGuarded(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	early := writeConfig(t, "node-timeout: 2s\ndrift-floor: 1s\n") // see stallDrift
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", "--config", early, "--json", "--ttl", guardedTTL, lock)
	p.Signal(syscall.SIGSTOP)
	run(t, "run", lock, "true").want(t, 0, "")
	if alive(worker) {
		t.Error("the worker is still running while another client has the lock")
	}
	p.Signal(syscall.SIGCONT)
	p.WantExit(79)
}

// Without its guardian a command would not end with redlock: it is stopped.
func TestGuardianIsKilled(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", lock)
	guardian := parent(t, parent(t, worker))
	if err := syscall.Kill(guardian, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	p.WantExit(125)
	wantDead(t, worker)
	run(t, "run", "-n", lock, "true").want(t, 0, "")
}

// A guardian that was stopped does not keep redlock from stopping the command.
func TestGuardianIsStopped(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", "--ttl", shortTTL, lock)
	if err := syscall.Kill(parent(t, parent(t, worker)), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	run(t, "break", lock)
	p.WantExit(79)
	wantDead(t, worker)
}

// A stopped guardian does not keep the lock held after the command has exited.
func TestGuardianIsStoppedWhenTheCommandEnds(t *testing.T) {
	t.Parallel()
	p, worker, end := startWorker(t, "exec WORKER", "run", "--json", "--ttl", "4", lockName(t))
	p.AwaitEvent("started")
	if err := syscall.Kill(parent(t, worker), syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	touch(t, end)
	p.WantExit(5)
}

// A command that a signal has ended did not leave its children behind on purpose.
func TestKilledCommandLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", lockName(t))
	if err := syscall.Kill(parent(t, worker), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	p.WantExit(137)
	wantDead(t, worker)
}

// A command that exits because redlock forwarded TERM did not leave its children behind on purpose.
func TestEndedByTERMLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	p := start(t, "run", "--grace", "0.5", lockName(t), "sh", "-c", `trap 'exit 3' TERM; set -m
		sh -c 'trap "" TERM; echo $$; while :; do sleep 0.05; done' & while :; do sleep 0.05; done`)
	worker := number(t, p.Line())
	p.Signal(syscall.SIGTERM)
	p.WantExit(3)
	wantDead(t, worker)
}

// Many programs take a second TERM for an order to drop everything at once.
func TestTERMIsPassedOnOnce(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "beats")
	p := startEnv(t, []string{helperEnv + "=beat", "CLI_TEST_FILE=" + file}, "run", "--grace", "2", lockName(t), "sh", "-c", "'"+os.Args[0]+"' & wait")
	worker := number(t, p.Line())
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
	wantDead(t, worker)
	if text, err := os.ReadFile(file); err != nil || strings.Count(string(text), "term") != 1 {
		t.Errorf("the worker got TERM %d times (%v), want once", strings.Count(string(text), "term"), err)
	}
}

// A command may take its time to end. TERM never leaves redlock waiting in silence.
func TestSlowExitIsLogged(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p := startEnv(t, []string{helperEnv + "=beat", "CLI_TEST_FILE=" + filepath.Join(t.TempDir(), "beats")},
		"run", "--json", "--ttl", shortTTL, lock, os.Args[0])
	worker := number(t, p.Line())
	p.Signal(syscall.SIGTERM)
	await.True(t, patience, "it says what it waits for", func() bool { return reports(p, "ending", worker, "still running after TERM") })
	run(t, "run", "-n", lock, "true").want(t, 75, "")
	run(t, "break", lock)
	p.WantExit(79)
}

// With --wait-all the lock is kept until the last process that the command has left in
// the background has ended, also one with a session of its own.
func TestWaitAll(t *testing.T) {
	t.Parallel()
	const script = "setsid WORKER & exit 3"
	lock := lockName(t)
	p, worker, end := startWorker(t, script, "run", "--json", "--ttl", shortTTL, "--wait-all", lock)
	p.AwaitEvent("background")
	run(t, "run", "-w", "4.5", lock, "true").want(t, 75, "") // longer than the TTL
	touch(t, end)
	p.WantExit(3)
	if alive(worker) {
		t.Error("the lock was given back before the worker had ended")
	}
	run(t, "run", "-n", lock, "true").want(t, 0, "")

	p, worker, _ = startWorker(t, script, "run", "--json", "--wait-all", lock)
	p.AwaitEvent("background")
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
	wantDead(t, worker)
}

// The lock is not renewed while redlock is suspended, so all of the command's processes are suspended too. A process
// that was already stopped is not continued with the rest.
func TestSuspendStopsEveryGroup(t *testing.T) {
	t.Parallel()
	p, sleeper, end := startWorker(t, "setsid sleep 1000 & echo $!; setsid WORKER & wait", "run", lockName(t))
	worker := number(t, p.Line())
	command := parent(t, worker)
	await.True(t, patience, "the sleeper has its own group", func() bool { group, _ := unix.Getpgid(sleeper); return group == sleeper })
	if err := syscall.Kill(sleeper, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	await.True(t, patience, "the sleeper has stopped", func() bool { return stopped(sleeper) })
	p.Signal(syscall.SIGTSTP)
	await.True(t, patience, "all have stopped", func() bool {
		return stopped(worker) && stopped(command) && stopped(p.Cmd.Process.Pid)
	})
	p.Signal(syscall.SIGCONT)
	await.True(t, patience, "the others go on", func() bool { return !stopped(worker) && !stopped(command) })
	if !stopped(sleeper) {
		t.Error("a process goes on that had stopped before")
	}
	_ = syscall.Kill(sleeper, syscall.SIGKILL)
	touch(t, end)
	p.WantExit(0)
}

// Files that redlock has inherited reach the command under their numbers, as make -j
// needs it.
func TestInheritedFiles(t *testing.T) {
	t.Parallel()
	file, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	cmd := command(t, nil, "run", lockName(t), "sh", "-c", "for fd in 3 4 5 6 7 8 9; do echo $fd >&$fd; done")
	for range 7 {
		cmd.ExtraFiles = append(cmd.ExtraFiles, file)
	}
	startCommand(t, cmd).WantExit(0)
	if text, err := os.ReadFile(file.Name()); err != nil || string(text) != "3\n4\n5\n6\n7\n8\n9\n" {
		t.Errorf("the command wrote %q (%v), want a line through each of the descriptors 3 to 9", text, err)
	}
}

// The program may be replaced or deleted while a redlock waits.
func TestDeletedProgram(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	holder, _, end := startWorker(t, "WORKER", "run", lock)
	program, err := os.ReadFile(binary)
	if err != nil {
		t.Fatal(err)
	}
	cmd := command(t, nil, "run", lock, "echo", "ran")
	cmd.Path = filepath.Join(t.TempDir(), "redlock")
	if err := writeProgram(cmd.Path, program, 0o700); err != nil {
		t.Fatal(err)
	}
	waiter := startCommand(t, cmd)
	waiter.AwaitStderr("waiting")
	if err := os.Remove(cmd.Path); err != nil {
		t.Fatal(err)
	}
	touch(t, end)
	holder.WantExit(5)
	waiter.WantExit(0)
	if out := waiter.Rest(); out != "ran\n" {
		t.Errorf("the waiter printed %q, want ran", out)
	}
}

// A command that runs as another user cannot be stopped. It keeps the lock, past
// --max-hold too, and redlock says so, with the process and the reason.
func TestCommandOfAnotherUserKeepsTheLock(t *testing.T) {
	testaid.Nightly(t, "it waits out the time that KILL may take, twice")
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give redlock another user than its command")
	}
	lock := lockName(t)
	p, worker, end := startRootWorker(t, "run", "--json", "--ttl", shortTTL, "--max-hold", "3", lock)

	p.Signal(syscall.SIGTERM)
	await.True(t, patience, "the refused signal is said", func() bool { return reports(p, "refused", worker, "operation not permitted") })
	await.True(t, patience, "the survivor is said", func() bool { return reports(p, "survived", worker, "another user") })
	run(t, "run", "-w", "6", lock, "true").want(t, 75, "") // longer than anybody waits for KILL to work
	before := len(p.Events())
	p.Signal(syscall.SIGTERM)
	await.True(t, patience, "it says again why it does not end", func() bool { return len(p.Events()) > before })
	touch(t, end)
	p.WantExit(124)
	run(t, "run", "-n", lock, "true").want(t, 0, "")
}

// The nodes may answer again after redlock has begun to stop the command, but before the end
// of the validity. Then the lease is renewed after all, and what survives keeps the lock.
func TestSurvivorKeepsALockThatIsRenewedAfterAll(t *testing.T) {
	testaid.Nightly(t, "the nodes must answer again within the grace of 1.5 s")
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root can give redlock another user than its command")
	}
	net := newPartition(t)
	p, worker, end := startRootWorker(t, net.victim("run", "--json", "--ttl", "4.5", "--grace", "1.5", "n")...)
	net.cut(2)
	p.AwaitEvent("stopping")
	net.cut(0)
	await.True(t, patience, "the survivor is said", func() bool { return reports(p, "survived", worker, "another user") })
	run(t, net.rival("run", "-w", "6", "n", "true")...).want(t, 75, "") // longer than the TTL, and than anybody waits for KILL to work
	touch(t, end)
	p.WantExit(79)
	run(t, net.rival("run", "-n", "n", "true")...).want(t, 0, "")
}

// reports tells whether an event names a process and has text in it.
func reports(p *process, event string, pid int, text string) bool {
	for line := range strings.Lines(p.Stderr.String()) {
		if strings.Contains(line, fmt.Sprintf("%q", event)) && strings.Contains(line, fmt.Sprintf(`"pid":%d,`, pid)) && strings.Contains(line, text) {
			return true
		}
	}
	return false
}

// startRootWorker starts a redlock as a user of its own. Its command runs as root until the
// file end is there.
func startRootWorker(t *testing.T, args ...string) (p *process, worker int, end string) {
	t.Helper()
	if barred, _ := unix.PrctlRetInt(unix.PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0); barred == 1 {
		t.Skip("no_new_privs bars setuid programs") // `make test-race` says so
	}
	dir := setuidDir(t)
	end = filepath.Join(dir, "end")
	cmd := command(t, []string{helperEnv + "=root", "CLI_TEST_FILE=" + end}, append(args, filepath.Join(dir, "becomes-root"))...)
	cmd.Path, cmd.Dir = filepath.Join(dir, "redlock"), dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: unusedID, Gid: unusedID}}
	p = startCommand(t, cmd)
	worker = number(t, p.Line())
	t.Cleanup(func() { _ = syscall.Kill(worker, syscall.SIGKILL) }) // redlock may not
	return p, worker, end
}

// unusedID is a user and group id that no real account has.
const unusedID = 1_987_654_321

// setuidTemp returns a temporary folder that honours the setuid bit. The Makefile prefers /dev/shm, which seldom does.
func setuidTemp(t *testing.T) string {
	t.Helper()
	dirs := []string{os.TempDir(), "/tmp", "/var/tmp"}
	for _, dir := range dirs {
		var mount unix.Statfs_t
		if unix.Statfs(dir, &mount) == nil && mount.Flags&(unix.ST_NOSUID|unix.ST_NOEXEC) == 0 {
			return dir
		}
	}
	t.Fatalf("none of %v runs setuid programs: set TMPDIR to a folder that does", dirs)
	return ""
}

// setuidDir returns a folder for the group of strangers, with redlock in it and a program
// that runs as root, whoever starts it: runHelper.
func setuidDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp(setuidTemp(t), "redlock-setuid-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	share := func(path string, mode os.FileMode) {
		if err := os.Chown(path, 0, unusedID); err != nil {
			t.Fatal(err)
		}
		if err := os.Chmod(path, mode); err != nil {
			t.Fatal(err)
		}
	}
	for name, from := range map[string]string{"redlock": binary, "becomes-root": os.Args[0]} {
		program, err := os.ReadFile(from)
		if err != nil {
			t.Fatal(err)
		}
		if err := writeProgram(filepath.Join(dir, name), program, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	share(filepath.Join(dir, "redlock"), 0o750)
	share(filepath.Join(dir, "becomes-root"), 0o750|os.ModeSetuid)
	share(dir, 0o750)
	return dir
}

// A redlock that waits is one process: most of those that cron starts on many hosts never
// get the lock.
func TestWaitingTakesOneProcess(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	startWorker(t, "WORKER", "run", lock)
	waiter := start(t, "run", lock, "true")
	waiter.AwaitStderr("waiting")
	if started := proctest.Children(waiter.Cmd.Process.Pid); len(started) > 0 {
		t.Errorf("the waiter has the children %+v, want none", started)
	}
}
