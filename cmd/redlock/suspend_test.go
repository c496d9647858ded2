//go:build linux

package main

import (
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"example.com/redlock/cmd/redlock/internal/proctest"
	"example.com/redlock/internal/testkit/await"
	"golang.org/x/sys/unix"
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
func TestThreadsStopWhileTheFirstIsBlocked(t *testing.T) {
	t.Parallel()
	// A signal of the runtime's would make the kernel choose another thread for STOP.
	env := []string{helperEnv + "=vfork", "GODEBUG=asyncpreemptoff=1"}
	p := startEnv(t, env, "run", lockName(t), "sh", "-c", "sleep 1000 | setsid '"+os.Args[0]+"' & echo $!; wait")
	worker := number(t, p.Line())
	await.True(t, patience, "it waits for its child", func() bool { return proctest.InVfork(worker) })
	p.Signal(syscall.SIGTSTP)
	await.True(t, patience, "the other threads have stopped", func() bool {
		states := threadStates(t, worker)
		return len(states) > 1 && !slices.ContainsFunc(states, func(s byte) bool { return s != 'T' && s != 'D' })
	})
}

// A process whose first thread has ended looks like a zombie, but its other threads work.
func TestWorkerWithoutItsFirstThread(t *testing.T) {
	t.Parallel()
	lock := lockName(t)
	p := startEnv(t, []string{helperEnv + "=headless"}, "run", lock, "sh", "-c", "setsid '"+os.Args[0]+"' & wait")
	worker := number(t, p.Line())
	t.Cleanup(func() { _ = syscall.Kill(worker, syscall.SIGKILL) }) // if redlock has not
	await.True(t, patience, "the first thread has ended", func() bool { return !alive(worker) })
	p.Signal(syscall.SIGTSTP)
	await.True(t, patience, "all have stopped", func() bool {
		return slices.Contains(threadStates(t, worker), 'T') && stopped(p.Cmd.Process.Pid)
	})
	run(t, "break", "--now", lock).mustSucceed(t)
	_ = syscall.Kill(worker, syscall.SIGCONT)
	p.WantExit(79)
	if states := threadStates(t, worker); len(states) > 0 {
		t.Errorf("the worker has threads in the states %s, want none left", states)
	}
}

// A worker may be continued before redlock has seen it stopped. It must not keep working while the lease is not
// renewed.
func TestWorkerContinuedAtOnceHasItsLock(t *testing.T) {
	t.Parallel()
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", lockName(t))
	command := parent(t, worker)
	p.Signal(syscall.SIGTSTP)
	limit := time.Now().Add(patience)
	for !stopped(worker) { // a sleep would let redlock look first
		if time.Now().After(limit) {
			t.Fatal("the worker has not stopped")
		}
	}
	await.True(t, patience, "all go on", func() bool {
		_ = syscall.Kill(worker, syscall.SIGCONT) // redlock may send a second STOP
		return !stopped(command) && !stopped(p.Cmd.Process.Pid)
	})
}

// A worker that is continued may leave its work to a child, and end before anybody looks.
func TestContinuedWorkerThatForksAndEnds(t *testing.T) {
	t.Parallel()
	const script = `setsid sh -c 'trap "sleep 1000 & exit" USR1; sleep 1000 & echo $$; wait' & exec sleep 1000`
	p := start(t, "run", lockName(t), "sh", "-c", script)
	worker := number(t, p.Line())
	p.Signal(syscall.SIGTSTP)
	await.True(t, patience, "both have stopped", func() bool { return stopped(worker) && stopped(p.Cmd.Process.Pid) })
	_ = syscall.Kill(worker, syscall.SIGUSR1)
	_ = syscall.Kill(worker, syscall.SIGCONT)
	await.True(t, patience, "redlock goes on", func() bool { return !stopped(p.Cmd.Process.Pid) })
}

// The command may stop again before redlock has continued the workers. These must not then be mistaken for processes
// that another program has stopped.
func TestWorkersContinueAfterASecondStop(t *testing.T) {
	t.Parallel()
	p, worker, _ := startWorker(t, "setsid WORKER & wait", "run", lockName(t))
	command := parent(t, worker)
	for range 8 {
		await.True(t, patience, "all have stopped", func() bool {
			_ = syscall.Kill(command, syscall.SIGSTOP)
			return stopped(worker) && stopped(p.Cmd.Process.Pid)
		})
		_ = syscall.Kill(command, syscall.SIGCONT)
		_ = syscall.Kill(command, syscall.SIGSTOP)
		await.True(t, patience, "all go on", func() bool {
			p.Signal(syscall.SIGCONT)
			return !stopped(command) && !stopped(worker)
		})
	}
}

// sudo runs its job in another session, and stops again if it is continued and finds that job still stopped.
func TestChildrenAreContinuedBeforeTheirParents(t *testing.T) {
	t.Parallel()
	const wrapper = `trap 'read -r _ _ state _ </proc/$!/stat; echo "$state"' CONT; setsid sleep 1000 & echo $!; while :; do wait; done`
	p := start(t, "run", lockName(t), "sh", "-c", wrapper)
	job := number(t, p.Line())
	await.True(t, patience, "the job has its own session", func() bool { sid, _ := unix.Getsid(job); return sid == job })
	for range 5 {
		p.Signal(syscall.SIGTSTP)
		await.True(t, patience, "all have stopped", func() bool { return stopped(job) && stopped(p.Cmd.Process.Pid) })
		p.Signal(syscall.SIGCONT)
		if state := p.Line(); state == "T" {
			t.Fatal("the wrapper was continued while its job was stopped")
		}
	}
	p.Signal(syscall.SIGTERM)
	p.WantExit(143)
}
