//go:build unix && !darwin

package supervise

// ignoredSignals returns the signals that a process ignores, as a union of maskOf. It needs the /proc of Linux.
func ignoredSignals(pid int) (mask uint64, ok bool) {
	p, ok := readProcess(pid)
	return p.ignored, ok
}
