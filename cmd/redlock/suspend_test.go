//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/testkit/await"
)

// threadStates has the state of each thread of a process that has not ended.
func threadStates(t *testing.T, pid int) (states []byte) {
	t.Helper()
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		stat := procStat(number(t, thread.Name()))
		if stat != "" && stat[0] != 'Z' && stat[0] != 'X' {
			states = append(states, stat[0])
		}
	}
	return states
}

// The kernel leaves a STOP to the first thread, even if that cannot take it.
func TestThreadsStopWhileTheFirstSitsInTheKernel(t *testing.T) {
	t.Parallel()
	// A signal of the runtime's would make the kernel choose another thread for STOP.
	env := []string{helperEnv + "=vfork", "GODEBUG=asyncpreemptoff=1"}
	p := startEnv(t, env, "run", lockName(t), "sh", "-c", "sleep 1000 | setsid '"+os.Args[0]+"' & echo $!; wait")
	worker := number(t, p.line())
	await.True(t, patience, "it waits for its child", func() bool { return inVfork(worker) })
	p.signal(syscall.SIGTSTP)
	await.True(t, patience, "the other threads have stopped", func() bool {
		states := threadStates(t, worker)
		return len(states) > 1 && !slices.ContainsFunc(states, func(s byte) bool { return s != 'T' && s != 'D' })
	})
}

// A process heeds STOP only when it leaves the kernel. If it passed for continued until then,
// ^Z would undo itself.
func TestAStopOnItsWayIsNoContinuation(t *testing.T) {
	t.Parallel()
	cmd := exec.Command(os.Args[0])
	// A signal of the runtime's would make the kernel choose another thread for STOP.
	cmd.Env = []string{helperEnv + "=vfork", "GODEBUG=asyncpreemptoff=1"}
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	defer input.Close()
	pid := startCommand(t, cmd).cmd.Process.Pid
	self, _ := readProc(pid)
	await.True(t, patience, "it waits for its child", func() bool { return inVfork(pid) })
	others := slices.DeleteFunc(self.threads(), func(thread proc) bool { return thread.pid == pid })

	_ = syscall.Kill(pid, syscall.SIGSTOP)
	if continued(self) {
		t.Error("it passes for continued while STOP is pending")
	}
	_ = syscall.Kill(pid, syscall.SIGCONT)
	await.True(t, patience, "CONT is noticed", func() bool { return continued(self) })
	_ = syscall.Tgkill(pid, others[0].pid, syscall.SIGSTOP)
	await.True(t, patience, "the stop of another thread counts", func() bool { return !continued(self) })
}

// inVfork reports whether the helper "vfork" has made its child.
func inVfork(pid int) bool {
	self, _ := readProc(pid)
	return len((&family{root: pid, since: self.start}).members()) > 0
}

// A process whose first thread has ended looks like a zombie, but its other threads work.
func TestWorkerWithoutItsFirstThread(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p := startEnv(t, []string{helperEnv + "=headless"}, "run", lock, "sh", "-c", "setsid '"+os.Args[0]+"' & wait")
	worker := number(t, p.line())
	t.Cleanup(func() { _ = syscall.Kill(worker, syscall.SIGKILL) }) // if redlock has not
	await.True(t, patience, "the first thread has ended", func() bool { return !alive(worker) })
	p.signal(syscall.SIGTSTP)
	await.True(t, patience, "all have stopped", func() bool {
		return slices.Contains(threadStates(t, worker), 'T') && stopped(p.cmd.Process.Pid)
	})
	run(t, "break", "--now", lock).mustSucceed(t)
	_ = syscall.Kill(worker, syscall.SIGCONT)
	p.wantExit(79)
	if states := threadStates(t, worker); len(states) > 0 {
		t.Errorf("threads are left: %s", states)
	}
}

// A worker may be continued before anybody has seen it stopped. It must not work on while
// nobody renews the lease.
func TestWorkerContinuedAtOnceHasItsLock(t *testing.T) {
	t.Parallel()
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", lockName(t))
	command := parent(t, worker)
	p.signal(syscall.SIGTSTP)
	limit := time.Now().Add(patience)
	for !stopped(worker) { // a pause would let redlock look first
		if time.Now().After(limit) {
			t.Fatal("the worker has not stopped")
		}
	}
	await.True(t, patience, "all go on", func() bool {
		_ = syscall.Kill(worker, syscall.SIGCONT) // redlock may send a second STOP
		return !stopped(command) && !stopped(p.cmd.Process.Pid)
	})
}

// A worker that is continued may leave its work to a child, and end before anybody looks.
func TestContinuedWorkerThatForksAndEnds(t *testing.T) {
	t.Parallel()
	const script = `setsid sh -c 'trap "sleep 1000 & exit" USR1; sleep 1000 & echo $$; wait' & exec sleep 1000`
	p := start(t, "run", lockName(t), "sh", "-c", script)
	worker := number(t, p.line())
	p.signal(syscall.SIGTSTP)
	await.True(t, patience, "both have stopped", func() bool { return stopped(worker) && stopped(p.cmd.Process.Pid) })
	_ = syscall.Kill(worker, syscall.SIGUSR1)
	_ = syscall.Kill(worker, syscall.SIGCONT)
	await.True(t, patience, "redlock goes on", func() bool { return !stopped(p.cmd.Process.Pid) })
}

// The command may stop again before redlock has continued the workers. These must not then pass for
// processes that somebody else has stopped.
func TestWorkersGoOnAfterASecondStop(t *testing.T) {
	t.Parallel()
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", lockName(t))
	command := parent(t, worker)
	for range 8 {
		await.True(t, patience, "all have stopped", func() bool {
			_ = syscall.Kill(command, syscall.SIGSTOP)
			return stopped(worker) && stopped(p.cmd.Process.Pid)
		})
		_ = syscall.Kill(command, syscall.SIGCONT)
		_ = syscall.Kill(command, syscall.SIGSTOP)
		await.True(t, patience, "all go on", func() bool {
			p.signal(syscall.SIGCONT)
			return !stopped(command) && !stopped(worker)
		})
	}
}

// A process that is ending takes no STOP. If it passed for continued, ^Z would undo itself.
func TestIsExiting(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, flags, pending string
		want                 bool
	}{
		{"at work", "4194304", "0", false},
		{"TERM is pending", "4194304", "16384", false},
		{"frees its memory", "4194308", "0", true},
		{"dumps core", "12584448", "0", true},
		{"another thread has called exit", "4194368", "256", true},
	} {
		if got := isExiting(c.flags, c.pending); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
