package supervise

import (
	"os"
	"os/exec"
	"runtime"

	"golang.org/x/sys/unix"
)

// sysProcAttr asks the kernel to kill the command when the guardian is killed.
func sysProcAttr() *unix.SysProcAttr {
	return &unix.SysProcAttr{Pdeathsig: unix.SIGKILL}
}

// adoptOrphans makes this process the parent of its descendants' orphans. It reports whether
// that worked.
func adoptOrphans() bool {
	return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == nil // since Linux 3.4
}

// nameProcess sets the name that ps, top and pkill know this process by.
func nameProcess(name string) {
	_ = os.WriteFile("/proc/self/comm", []byte(name), 0)
}

// ownProgram returns a path to the program that this process runs, which may have
// been replaced or deleted since.
func ownProgram() (string, error) {
	const self = "/proc/self/exe"
	if _, err := os.Lstat(self); err == nil {
		return self, nil
	}
	return exec.LookPath(os.Args[0]) // a chroot without /proc
}

// stopSelf stops this process, and returns when it is continued. The signal goes to this thread.
// A signal to the process may reach another thread, and the caller would run on for a while.
func stopSelf() {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Tgkill(unix.Getpid(), unix.Gettid(), unix.SIGSTOP)
}
