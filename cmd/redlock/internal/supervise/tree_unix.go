//go:build unix

package supervise

import (
	"slices"

	"golang.org/x/sys/unix"
)

// processTree is a command with all its descendants.
type processTree struct {
	// pid is the command, which leads a process group of its own. It is 0 if it is not known.
	pid int
	// root adopts the command's orphans, so it is the ancestor of the whole tree. It is the
	// guardian, or redlock after the guardian was killed.
	root int
	// since is when the guardian began. Older processes are not part of the tree.
	since uint64
	// hasGroup reports whether the process group pid is still the command's. The kernel may give
	// the id to another group later.
	hasGroup func() bool
	// close frees what hasGroup needs. Neither may be called afterwards.
	close func()
}

// newProcessTree returns the tree of all processes that guardian starts.
func newProcessTree(guardian int) processTree {
	root, _ := readProcess(guardian)
	return processTree{root: guardian, since: root.start, hasGroup: func() bool { return false }, close: func() {}}
}

// setCommand records which process is the command.
func (t *processTree) setCommand(pid int) {
	hasGroup, stop := watchGroup(pid)
	closeEarlier := t.close // a copy of t may still watch the command's predecessor
	t.pid, t.hasGroup = pid, hasGroup
	t.close = func() {
		closeEarlier()
		stop()
	}
}

// membersTwice combines two scans of the tree, because a single scan misses a process whose parent
// exits during it.
func (t *processTree) membersTwice() []process { return slices.Concat(t.members(), t.members()) }

// scope is the part of a tree that a signal goes to.
type scope int

const (
	scopeGroup  scope = iota // the command and its process group, as with a signal from a terminal
	scopeOthers              // the processes that have moved to other groups
	// scopeNotInterrupted is the processes that an INT for the group misses: those in other groups, and those that
	// ignore INT, as the background processes of a script do.
	scopeNotInterrupted
	scopeAll
)

// inScope reports whether a signal to the scope is for p.
func (t *processTree) inScope(p process, to scope) bool {
	ofCommand := p.group == t.pid || p.pid == t.pid
	switch to {
	case scopeGroup:
		return ofCommand
	case scopeOthers:
		return !ofCommand
	case scopeNotInterrupted:
		return !ofCommand || p.ignored&maskOf(unix.SIGINT) != 0
	}
	return true
}

// signal sends sig to a part of the tree. It returns the processes that we may not signal.
func (t *processTree) signal(sig unix.Signal, to scope) (refused []process) {
	// One call reaches the whole group, including processes that are being forked.
	toGroup := t.hasGroup() && (to == scopeGroup || to == scopeAll)
	var groupErr error
	if toGroup {
		groupErr = unix.Kill(-t.pid, sig)
		toGroup = groupErr != unix.ESRCH // setsid(1) may be about to create the group
	}
	var seen []int
	const passes = 4 // each finds the processes that were forked during the one before
	for range passes {
		before := len(seen)
		for _, p := range t.members() {
			if slices.Contains(seen, p.pid) {
				continue
			}
			seen = append(seen, p.pid)
			if !t.inScope(p, to) {
				continue
			}
			sentToGroup := toGroup && p.group == t.pid
			if err := signalMember(p, sig, sentToGroup); err == unix.EPERM {
				refused = append(refused, p)
			}
		}
		if len(seen) == before {
			break
		}
	}
	if groupErr == unix.EPERM && len(refused) == 0 {
		refused = append(refused, process{pid: t.pid, group: t.pid, hidden: true})
	}
	return refused
}

// signalMember sends sig to p. If sig was sent to p's group already, it only checks that p may be
// signalled.
func signalMember(p process, sig unix.Signal, sentToGroup bool) error {
	send := sig
	if sentToGroup {
		send = 0
	}
	uncatchable := send == unix.SIGKILL || send == unix.SIGSTOP
	if uncatchable && p.groupInTree {
		// This also reaches the children that p has forked since it was read, even if p has ended.
		_ = unix.Kill(-p.group, sig)
	}
	err := p.signal(send)
	if err == nil && sig == unix.SIGSTOP {
		p.stopThreads()
	}
	return err
}

// signalMain is signal for the command alone.
func (t *processTree) signalMain(sig unix.Signal) (refused []process) {
	if !t.hasGroup() {
		return nil // its id may have been reused
	}
	err := unix.Kill(t.pid, sig)
	if err != unix.EPERM {
		return nil
	}
	p, _ := readProcess(t.pid)
	return []process{{pid: t.pid, name: p.name}}
}
