//go:build unix && !linux

package supervise

import (
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

// sysProcAttr sets nothing: this system cannot tie the command's life to its parent's.
func sysProcAttr() *unix.SysProcAttr { return &unix.SysProcAttr{} }

// adoptOrphans reports false. Orphans are reparented to process 1, so only the command's process group can be watched
// and stopped.
func adoptOrphans() bool { return false }

func nameProcess(string) {}

// ownProgram returns a path to the program that this process runs.
func ownProgram() (string, error) { return os.Executable() }

// watchGroup returns a function that reports whether the process group pid has members.
// stop has nothing to free.
func watchGroup(pid int) (exists func() bool, stop func()) {
	return func() bool { return unix.Kill(-pid, 0) != unix.ESRCH }, func() {}
}

// members returns nil. Without /proc only the process group is known, not its members.
func (t *processTree) members() []process { return nil }

// groupHasWork reports whether the command's process group has members.
func (t *processTree) groupHasWork() bool { return t.hasGroup() }

// startsSession reports false. Only its process group shows the command here, so that must exist from the start.
func startsSession(string) bool { return false }

// awaitChild waits until a child stops or ends, and returns it. A command has no successor, because we could not adopt it.
func awaitChild(status *unix.WaitStatus, _ int, _ []string) (child, successor int, err error) {
	child, err = unix.Wait4(-1, status, unix.WUNTRACED, nil)
	return child, 0, err
}

func (p process) signal(sig unix.Signal) error { return unix.Kill(p.pid, sig) }

func (process) canRun() bool { return false }

func (process) stopThreads() {}

func readProcess(int) (process, bool) { return process{}, false }

// stopSelf stops this process.
func stopSelf() { _ = unix.Kill(unix.Getpid(), unix.SIGSTOP) }

// dieOf ends this process if sig is INT. It returns for QUIT, which Go would answer with a stack trace.
func dieOf(sig unix.Signal) {
	if sig == unix.SIGINT {
		signal.Reset(sig)
		_ = unix.Kill(unix.Getpid(), sig)
		time.Sleep(time.Second) // another thread may get the signal
	}
}
