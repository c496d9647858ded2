//go:build unix

package supervise

import (
	bytewise "encoding/binary"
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

// The guardian is a second process of this program, between redlock and the
// command. Orphans of the command fall to it, so it knows when nothing is left,
// and it ends what is left if redlock dies.

// guardianName is what the guardian is called in lists of processes. It does not
// contain "redlock": `pkill -9 redlock` would end both, and spare the command.
const guardianName = "lock-guardian"

// guardian is the guardian's own state.
type guardian struct {
	link    *os.File // to redlock
	command family
	late    atomic.Bool
	// mayStop tells that keep has reported something after which redlock may stop itself.
	mayStop bool
	// over tells that nothing is left of the command.
	over atomic.Bool
}

// RunGuardian is the whole life of this process if it was started as a guardian.
func RunGuardian(args []string) {
	if len(args) != 2 || args[0] != guardianName {
		return
	}
	fd, err := strconv.Atoi(args[1])
	if err != nil {
		os.Exit(exit.CodeInternal)
	}
	unix.CloseOnExec(fd)
	// It must outlast what ends redlock and the command. A signal that is caught, not
	// ignored, has its usual effect on the command.
	signals.Notify(make(chan os.Signal, 1), append([]os.Signal{unix.SIGTSTP}, signals.Ending...)...)
	nameProcess(guardianName)
	g := &guardian{link: os.NewFile(uintptr(fd), "redlock")}
	g.report(report{What: guardianReady})
	o, err := readOrder(g.link)
	if err != nil {
		os.Exit(0) // redlock has died
	}
	running := make(chan struct{})
	go g.keep(o, running)
	<-running
	g.watch(fd, o.until)
}

// keep starts the command, and reports what becomes of it until nothing is left.
func (g *guardian) keep(o order, running chan<- struct{}) {
	// On Linux the death signal comes when the thread that forked ends, so the
	// thread must not go back to the runtime while the command lives.
	runtime.LockOSThread()
	adopts := adoptOrphans()
	if monotonicNow() >= o.until {
		g.exit(report{What: cmdFailed, Late: true})
	}
	pid, err := o.start()
	if err != nil {
		errno, _ := err.(syscall.Errno)
		g.exit(report{What: cmdFailed, Errno: uint32(errno)})
	}
	g.command = newFamily(os.Getpid())
	g.command.ledBy(pid)
	g.report(report{What: cmdStarted, PID: int32(pid)})
	close(running)
	for {
		var ws unix.WaitStatus
		switch child, err := unix.Wait4(-1, &ws, unix.WUNTRACED, nil); {
		case err == unix.EINTR:
		case err != nil:
			for !adopts && g.command.hasGroup() {
				time.Sleep(pollEvery)
			}
			g.exit(report{What: allGone, Late: g.late.Load()})
		case child != pid:
		case ws.Stopped(), ws.Continued(): // on BSDs package unix takes a stop by SIGSTOP for the latter
			g.mayStop = true
			g.report(report{What: cmdStopped, Status: uint32(ws)})
		default:
			r := report{What: cmdEnded, Status: uint32(ws), Late: g.late.Load(), Left: reapDead() || !adopts && g.command.hasGroup()}
			if !r.Left {
				g.exit(r)
			}
			g.mayStop = true
			g.report(r)
		}
	}
}

// pollEvery is how often something is looked at that the kernel does not tell.
const pollEvery = 5 * time.Millisecond

// reapDead waits for all children that have ended, and tells whether others live.
func reapDead() bool {
	for {
		switch pid, err := unix.Wait4(-1, nil, unix.WNOHANG, nil); {
		case err == unix.EINTR:
		case err != nil:
			return false
		case pid == 0:
			return true
		}
	}
}

// start starts the command with our own standard streams.
func (o order) start() (int, error) {
	sys := sysProcAttr()
	sys.Setpgid = true
	if o.foreground {
		if tty, err := os.OpenFile("/dev/tty", os.O_RDWR|unix.O_NOCTTY, 0); err == nil {
			defer tty.Close()
			sys.Foreground = true
			sys.Ctty = int(tty.Fd())
		}
	}
	pid, err := fork(o.path, o.argv, o.env, sys)
	if err == unix.ENOEXEC && isScript(o.path) { // it has no #! line; execvp(3) does the same
		return fork(DefaultShell, append([]string{DefaultShell, "--", o.path}, o.argv[1:]...), o.env, sys)
	}
	return pid, err
}

// fork starts a program with our own standard streams. It is faster than package os,
// which first finds out whether it could wait for it by a file descriptor.
func fork(path string, argv, env []string, sys *syscall.SysProcAttr) (int, error) {
	streams := []uintptr{0, 1, 2}
	return syscall.ForkExec(path, argv, &syscall.ProcAttr{Env: env, Files: streams, Sys: sys})
}

func (g *guardian) report(r report) {
	_ = bytewise.Write(g.link, bytewise.NativeEndian, r) // if redlock is dead, watch notices
}

// exit reports that nothing is left, and does not return. A redlock that is about to stop would
// not hear it. Then watch ends the process, once redlock has answered.
func (g *guardian) exit(r report) {
	g.report(r)
	if !g.mayStop {
		os.Exit(0)
	}
	g.over.Store(true)
	runtime.Goexit()
}

// watch ends the command when redlock has died, or has let the end of the validity
// pass: it may be stopped, or hang.
func (g *guardian) watch(fd int, until int64) {
	var stopped []proc // with redlock
	for {
		const perMS = int64(time.Millisecond)
		timeout := int(max(until-monotonicNow(), 0) / perMS)
		if until == guardStopped {
			timeout = lookEvery
		}
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, timeout)
		switch {
		case err != nil: // EINTR
		case n == 0 && until == guardStopped:
			if slices.ContainsFunc(stopped, proc.gone) { // it may have left its work to a child
				stopped = g.command.membersTwice()
			}
			// redlock has to renew the lease, to stop a command that has none, or to leave.
			if g.over.Load() || slices.ContainsFunc(stopped, continued) {
				_ = unix.Kill(unix.Getppid(), unix.SIGCONT)
			}
		case n == 0:
			g.late.Store(true)
			g.kill()
		default:
			if bytewise.Read(g.link, bytewise.NativeEndian, &until) != nil {
				g.kill()
			}
			if until == guardNoMore {
				os.Exit(0)
			}
			if until == guardStopped {
				stopped = g.command.membersTwice()
			}
		}
	}
}

// lookEvery is how often, in milliseconds, a stopped command is looked at.
const lookEvery = 100

// kill ends all that is left of the command, and then this process. It waits for processes
// that it may not signal.
func (g *guardian) kill() {
	began := time.Now()
	for wait := pollEvery; !g.over.Load(); {
		if refused := g.command.signal(unix.SIGKILL, everybody); len(refused) > 0 || time.Since(began) > killPatience {
			wait = min(2*wait, time.Second)
		}
		time.Sleep(wait)
	}
	os.Exit(0)
}
