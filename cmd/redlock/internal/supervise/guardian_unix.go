//go:build unix

package supervise

import (
	"bufio"
	"encoding/binary"
	"os"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"example.com/redlock/cmd/redlock/internal/signals"
	"golang.org/x/sys/unix"
)

// guardianName is the guardian's name in lists of processes. It does not contain "redlock":
// `pkill -9 redlock` would end both, and spare the command. The probes in docs/shell-recipes.md look for it.
const guardianName = "lock-guardian"

const (
	// pollInterval is how often we check for a change that the kernel does not announce.
	pollInterval = 5 * time.Millisecond
	// wakeInterval is how often redlock and its guardian check that the other is not left stopped.
	wakeInterval = 100 * time.Millisecond
)

// guardian is the state of the guardian process. It has up to three goroutines: runCommand waits for the
// command, watchBackground for its background jobs, and watch for redlock and the deadline.
type guardian struct {
	link *os.File // to redlock
	// command is set before watch begins.
	command processTree
	// late is true once the deadline has passed.
	late atomic.Bool
	// over is true once nothing is left of the command.
	over atomic.Bool
	// redlockMayStop is true after a report to which redlock may react by stopping itself. Only
	// runCommand uses it.
	redlockMayStop bool
}

// RunGuardian returns at once, unless args show that this process was started as a guardian. Then it
// does the guardian's work, and exits. A program that calls Start must call it first in main.
func RunGuardian(args []string) {
	if len(args) != 2 || args[0] != guardianName {
		return
	}
	fd, err := strconv.Atoi(args[1])
	if err != nil {
		os.Exit(exit.CodeInternal)
	}
	unix.CloseOnExec(fd)
	// The guardian must survive the signals that end redlock and the command. It catches them,
	// because the command would inherit an ignored signal.
	signals.Notify(make(chan os.Signal, 1), append([]os.Signal{unix.SIGTSTP}, signals.Ending...)...)
	nameProcess(guardianName)
	g := &guardian{link: os.NewFile(uintptr(fd), "redlock")}
	g.report(report{Kind: reportReady})
	request, err := readStartRequest(g.link)
	if err != nil {
		os.Exit(0) // redlock has died
	}
	running := make(chan struct{})
	go g.runCommand(request, running)
	<-running
	g.watch(fd, request.deadline)
}

// runCommand starts the command, and reports its changes until nothing is left of it.
func (g *guardian) runCommand(request startRequest, running chan<- struct{}) {
	// On Linux the death signal comes when the thread that forked ends, so the
	// thread must not go back to the runtime while the command lives.
	runtime.LockOSThread()
	adopts := adoptOrphans()
	if monotonicNow() >= request.deadline {
		g.exit(report{Kind: reportStartFailed, Late: true})
	}
	pid, err := request.start()
	if err != nil {
		errno, _ := err.(syscall.Errno)
		g.exit(report{Kind: reportStartFailed, Errno: uint32(errno)})
	}
	g.command = newProcessTree(os.Getpid())
	g.command.setCommand(pid)
	g.report(report{Kind: reportStarted, PID: int32(pid)})
	close(running)

	// Orphans that we cannot adopt are not our children. Only their process group shows them.
	hasUnadopted := func() bool { return !adopts && g.command.hasGroup() }
	for {
		var status unix.WaitStatus
		child, successor, err := awaitChild(&status, pid, request.args)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			break // no child is left
		}
		if successor != 0 {
			pid = successor
			g.report(report{Kind: reportReplaced, PID: int32(pid)})
		} else if child == pid {
			g.reportChange(pid, status, hasUnadopted)
		}
	}
	for hasUnadopted() {
		time.Sleep(pollInterval)
	}
	g.exit(report{Kind: reportAllGone, Late: g.late.Load()})
}

// reportChange reports that the command has stopped or ended. It does not return if nothing is left.
func (g *guardian) reportChange(command int, status unix.WaitStatus, hasUnadopted func() bool) {
	// On the BSDs, package unix takes a stop by SIGSTOP for a continuation.
	if status.Stopped() || status.Continued() {
		g.redlockMayStop = true
		g.report(report{Kind: reportStopped, Status: uint32(status)})
		return
	}
	r := report{Kind: reportEnded, Status: uint32(status), Late: g.late.Load()}
	r.Left = reapEnded() || hasUnadopted()
	if !r.Left {
		g.exit(r)
	}
	g.redlockMayStop = true
	g.report(r)
	go g.watchBackground(command)
}

// watchBackground reports when only daemons are left of a command that has ended. redlock cannot watch for that itself,
// because it needs to know whether the work ended in time even if it was stopped meanwhile.
func (g *guardian) watchBackground(command int) {
	tree := g.command
	tree.pid = command // the job of setsid may have replaced the first process
	tree.awaitOnlyDaemons()
	g.report(report{Kind: reportOnlyDaemons, Late: g.late.Load()})
}

// start starts the command in a process group of its own, unless it will create one itself.
func (r startRequest) start() (int, error) {
	sys := sysProcAttr()
	sys.Setpgid = !startsSession(r.path)
	if r.foreground && sys.Setpgid {
		tty := openTerminal()
		defer tty.close()
		// After a Ctrl-Z since the request was made, the terminal is no longer redlock's to lend.
		if job, err := unix.Getpgid(unix.Getppid()); err == nil && tty.foreground(job) {
			sys.Foreground = true
			sys.Ctty = tty.fd
		}
	}
	pid, err := fork(r.path, r.args, r.env, sys)
	if err == unix.ENOEXEC && isScript(r.path) { // it has no #! line; execvp(3) does the same
		return fork(DefaultShell, append([]string{DefaultShell, "--", r.path}, r.args[1:]...), r.env, sys)
	}
	return pid, err
}

// isScript reports whether the first line of a file is text. A shell must not be given a
// program for another machine.
func isScript(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	line, _ := bufio.NewReader(f).ReadSlice('\n') // a part of the line is enough
	return !slices.Contains(line, 0)
}

// fork starts a program with our own standard streams. It is faster than package os, which first
// tests whether the kernel can wait for a process by a file descriptor.
func fork(path string, args, env []string, sys *syscall.SysProcAttr) (int, error) {
	streams := []uintptr{0, 1, 2}
	return syscall.ForkExec(path, args, &syscall.ProcAttr{Env: env, Files: streams, Sys: sys})
}

func (g *guardian) report(r report) {
	r.At = time.Now().UnixNano()
	_ = binary.Write(g.link, binary.NativeEndian, r) // if redlock is dead, watch notices
}

// exit sends the last report, and does not return. If redlock is about to stop itself, it will not read the report
// until it is continued. Then only this goroutine ends. watch continues redlock, and ends the process when redlock
// has answered.
func (g *guardian) exit(r report) {
	g.report(r)
	if !g.redlockMayStop {
		os.Exit(0)
	}
	g.over.Store(true)
	runtime.Goexit()
}

// watch follows redlock's control words. It kills the command when redlock has died, or when the
// deadline passes because redlock is stopped or hangs.
func (g *guardian) watch(fd int, deadline int64) {
	var suspended []process // the processes that redlock has stopped along with itself
	for {
		timeout := time.Duration(max(deadline-monotonicNow(), 0))
		if deadline == controlSuspended {
			timeout = wakeInterval
		}
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(timeout.Milliseconds()))
		if err != nil {
			continue // EINTR
		}
		switch {
		case ready > 0:
			deadline = g.readControl()
			if deadline == controlSuspended {
				suspended = g.command.membersTwice()
			}
		case deadline == controlSuspended:
			suspended = g.checkSuspended(suspended)
		default:
			g.late.Store(true)
			g.kill()
		}
	}
}

// readControl returns the next control word. It does not return if redlock has died, or dismisses
// the guardian.
func (g *guardian) readControl() int64 {
	var word int64
	if err := binary.Read(g.link, binary.NativeEndian, &word); err != nil {
		g.kill()
	}
	if word == controlDismiss {
		os.Exit(0)
	}
	return word
}

// checkSuspended continues redlock if one of the suspended processes runs again, or if nothing is
// left. redlock then renews the lease, stops the command if the lease is lost, or exits. The result is
// the list to check next time.
func (g *guardian) checkSuspended(suspended []process) []process {
	if slices.ContainsFunc(suspended, process.gone) { // it may have forked before it exited
		suspended = g.command.membersTwice()
	}
	if g.over.Load() || slices.ContainsFunc(suspended, continued) {
		_ = unix.Kill(unix.Getppid(), unix.SIGCONT)
	}
	return suspended
}

// kill ends all that is left of the command, and then this process. It waits for the processes
// that it may not signal.
func (g *guardian) kill() {
	began := time.Now()
	interval := pollInterval
	for !g.over.Load() {
		refused := g.command.signal(unix.SIGKILL, scopeAll)
		if len(refused) > 0 || time.Since(began) > killTimeout {
			interval = min(2*interval, time.Second)
		}
		time.Sleep(interval)
	}
	os.Exit(0)
}
