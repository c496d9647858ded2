package supervise

import "golang.org/x/sys/unix"

// ignoredSignals returns the signals that a process ignores, as a union of maskOf.
func ignoredSignals(pid int) (mask uint64, ok bool) {
	info, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return 0, false
	}
	return uint64(info.Proc.P_sigignore), true
}
