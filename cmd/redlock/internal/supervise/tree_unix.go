//go:build unix

package supervise

import (
	"slices"

	"golang.org/x/sys/unix"
)

// family is a command with all that descends from it.
type family struct {
	pid int // the command, leader of a process group of its own; 0 if it is not known
	// root is the process that orphans of the command fall to, and so the ancestor of
	// all that is in the family; since is when the guardian was started.
	root  int
	since uint64
	// hasGroup tells that the process group is still the command's: its id may be given
	// to another one later.
	hasGroup func() bool
}

// newFamily returns all that the process guardian starts.
func newFamily(guardian int) family {
	root, _ := readProc(guardian)
	return family{root: guardian, since: root.start, hasGroup: func() bool { return false }}
}

// ledBy notes which process is the command.
func (f *family) ledBy(pid int) { f.pid, f.hasGroup = pid, groupWatch(pid) }

// membersTwice lists the members two times over. One list misses a process whose parent ends while
// it is made.
func (f *family) membersTwice() []proc { return slices.Concat(f.members(), f.members()) }

// reach is how far a signal goes.
type reach int

const (
	groupOnly reach = iota // the command and its process group, as from a terminal
	others                 // what has moved to groups of its own
	everybody
)

// signal sends sig, and returns those that it may not be sent to.
func (f *family) signal(sig unix.Signal, to reach) (refused []proc) {
	// One call reaches the whole group, also what is being forked.
	hasGroup := f.hasGroup()
	var err error
	if hasGroup && to != others {
		err = unix.Kill(-f.pid, sig)
	}
	var seen []int
	const passes = 4 // what is forked meanwhile is found by the next
	for range passes {
		before := len(seen)
		for _, p := range f.members() {
			if slices.Contains(seen, p.pid) {
				continue
			}
			seen = append(seen, p.pid)
			own := p.group == f.pid || p.pid == f.pid
			if own && to == others || !own && to == groupOnly {
				continue
			}
			send := sig
			if hasGroup && p.group == f.pid {
				send = 0 // it has got the signal, if it may
			}
			if p.among && (send == unix.SIGKILL || send == unix.SIGSTOP) {
				_ = unix.Kill(-p.group, sig) // also what it has forked since, if it has ended
			}
			switch err := p.signal(send); {
			case err == unix.EPERM:
				refused = append(refused, p)
			case err == nil && sig == unix.SIGSTOP:
				p.stopThreads()
			}
		}
		if len(seen) == before {
			break
		}
	}
	if err == unix.EPERM && len(refused) == 0 {
		refused = append(refused, proc{pid: f.pid, group: f.pid, hidden: true})
	}
	return refused
}

// signalMain is signal for the command alone.
func (f *family) signalMain(sig unix.Signal) (refused []proc) {
	if !f.hasGroup() {
		return nil // its id may be another process's by now
	}
	err := unix.Kill(f.pid, sig)
	if err != unix.EPERM {
		return nil
	}
	p, _ := readProc(f.pid)
	return []proc{{pid: f.pid, name: p.name}}
}
