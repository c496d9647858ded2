//go:build unix && !linux

package supervise

import (
	"os"

	"golang.org/x/sys/unix"
)

// sysProcAttr: this system cannot tie the command's life to its parent's.
func sysProcAttr() *unix.SysProcAttr { return &unix.SysProcAttr{} }

// adoptOrphans: orphans fall to process 1, so only the command's process group
// can be watched and stopped.
func adoptOrphans() bool { return false }

func nameProcess(string) {}

// ownProgram returns a path to the program that this process runs.
func ownProgram() (string, error) { return os.Executable() }

// groupWatch tells, when asked, whether the process group pid has members.
func groupWatch(pid int) func() bool {
	return func() bool { return unix.Kill(-pid, 0) != unix.ESRCH }
}

// members: without /proc only the process group is known, not who is in it.
func (f *family) members() []proc { return nil }

func (p proc) signal(sig unix.Signal) error { return unix.Kill(p.pid, sig) }

func (proc) works() bool { return false }

func (proc) stopThreads() {}

func readProc(int) (proc, bool) { return proc{}, false }

// stopSelf stops this process.
func stopSelf() { _ = unix.Kill(unix.Getpid(), unix.SIGSTOP) }
