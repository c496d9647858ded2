//go:build unix

package supervise

import "golang.org/x/sys/unix"

// proc is a process of a family.
type proc struct {
	pid, parent, group int
	name               string
	state              byte
	start              uint64 // tells it from a later process with the same id
	exiting            bool   // it is on its way to its end, which takes seconds with a core dump
	hidden             bool   // it runs as another user, and /proc does not show it
	among              bool   // its process group has no member outside the family
}

// halted tells that p is stopped, by a signal or a debugger.
func (p proc) halted() bool { return p.state == 'T' || p.state == 't' }

// ended tells that p does nothing any more, though its parent has not waited for it.
func (p proc) ended() bool { return p.state == 'Z' || p.state == 'X' }

// reread returns p as it is now. It reports false if its id is free, or another process's.
func (p proc) reread() (proc, bool) {
	now, ok := readProc(p.pid)
	return now, ok && now.start == p.start
}

// gone reports whether p has ended since it was read.
func (p proc) gone() bool {
	now, ok := p.reread()
	return !ok || now.ended()
}

// continued reports whether somebody has continued a process that was sent STOP. It need not have
// been seen stopped: CONT may follow at once.
func continued(was proc) bool {
	p, ok := was.reread()
	return ok && !p.halted() && p.works()
}

// survives tells why a process lives that was sent KILL.
func (p proc) survives() string {
	switch {
	case p.hidden || p.signal(0) == unix.EPERM:
		return "it runs as another user and may not be signalled"
	case p.state == 'D':
		return "it sits in the kernel, perhaps waiting for a disk or a file server"
	}
	return "it has not ended yet"
}
