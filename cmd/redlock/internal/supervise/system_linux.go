package supervise

import (
	"os"
	"os/exec"
	"runtime"
	"strings"
	"unsafe"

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

// stopSelf stops this process, and returns when it is continued.
func stopSelf() { raise(unix.SIGSTOP) }

// raise sends sig to the calling thread, because a signal to the process may reach another thread, and the caller
// would run on for a while.
func raise(sig unix.Signal) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.Tgkill(unix.Getpid(), unix.Gettid(), sig)
}

// dieOf ends this process by the default action of sig. It returns in process 1, which is immune to that.
// signal.Reset would not do, because Go answers QUIT with a stack trace and exit code 2.
func dieOf(sig unix.Signal) {
	_ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // our core dump would hold passwords, and overwrite the command's
	var defaultAction [8]uint64                      // a struct sigaction, whose layout varies, with SIG_DFL and no flags
	maskSize := uintptr(8)
	if strings.HasPrefix(runtime.GOARCH, "mips") {
		maskSize = 16
	}
	_, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(sig), uintptr(unsafe.Pointer(&defaultAction)), 0, maskSize, 0, 0)
	if errno == 0 {
		raise(sig)
	}
}
