//go:build unix

package supervise

import "golang.org/x/sys/unix"

// process is a snapshot of one process, or of one thread.
type process struct {
	pid     int
	parent  int
	group   int
	session int
	name    string
	// state is the letter of proc_pid_stat(5).
	state byte
	// start is when the process began. It distinguishes it from a later process with the same id.
	start uint64
	// exiting is true once the process has begun to end. With a core dump that takes seconds.
	exiting bool
	// onlyForked is true if the process still runs the program of the parent that forked it.
	onlyForked bool
	// ignored has the signals that the process ignores, as a union of maskOf.
	ignored uint64
	// hidden is true if the process runs as another user, and /proc does not show it.
	hidden bool
	// groupInTree is true if its process group has no member outside the processTree.
	groupInTree bool
}

func maskOf(sig unix.Signal) uint64 { return 1 << (sig - 1) }

// stopped reports whether a signal or a debugger has stopped p.
func (p process) stopped() bool { return p.state == 'T' || p.state == 't' }

// ended reports whether p has ended, and its parent has not yet waited for it.
func (p process) ended() bool { return p.state == 'Z' || p.state == 'X' }

// reread returns p as it is now. It reports false if its id is unused or has been reused.
func (p process) reread() (process, bool) {
	now, ok := readProcess(p.pid)
	return now, ok && now.start == p.start
}

// gone reports whether p has ended since it was read.
func (p process) gone() bool {
	now, ok := p.reread()
	return !ok || now.ended()
}

// continued reports whether a process that was sent STOP is running again. We may never have seen it stopped, because
// CONT can follow immediately.
func continued(was process) bool {
	p, ok := was.reread()
	return ok && !p.stopped() && p.canRun()
}

// survivalReason says why a process still lives after KILL.
func (p process) survivalReason() string {
	switch {
	case p.hidden || p.signal(0) == unix.EPERM:
		return "it runs as another user and may not be signalled"
	case p.state == 'D':
		return "it is blocked in the kernel, perhaps waiting for a disk or a file server"
	}
	return "it has not ended yet"
}
