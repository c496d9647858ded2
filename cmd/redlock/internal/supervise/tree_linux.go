package supervise

import (
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// watchGroup returns a function that reports whether pid still names the same process, dead or alive.
// Until its parent has waited for it, no other process or group can get its id. stop ends the watch.
func watchGroup(pid int) (exists func() bool, stop func()) {
	fd, err := unix.PidfdOpen(pid, 0) // since Linux 5.3
	if err != nil {
		return func() bool { return err != unix.ESRCH && unix.Kill(pid, 0) != unix.ESRCH }, func() {}
	}
	return func() bool { return unix.PidfdSendSignal(fd, 0, nil, 0) != unix.ESRCH }, func() { unix.Close(fd) }
}

// members lists the tree as /proc shows it, without the processes that have ended. Parents come before their children.
func (t *processTree) members() []process {
	// A /proc of another PID namespace has other ids.
	if self, err := os.Readlink("/proc/self"); err != nil || self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	if root, ok := readProcess(t.root); !ok || root.start > t.since {
		return nil // the guardian has ended, and its id may have been reused
	}
	children := map[int][]process{}
	outsiders := map[int]int{} // by process group, the members not found in the tree
	for _, p := range allProcesses() {
		children[p.parent] = append(children[p.parent], p)
		outsiders[p.group]++
	}
	var found []process
	for queue := []int{t.root}; len(queue) > 0; queue = queue[1:] {
		for _, p := range children[queue[0]] {
			if p.start < t.since {
				continue
			}
			queue = append(queue, p.pid)
			outsiders[p.group]--
			if !p.ended() {
				found = append(found, p)
			}
		}
	}
	for i, p := range found {
		found[i].groupInTree = outsiders[p.group] == 0
	}
	return found
}

// groupHasWork reports whether the command's process group has a living member. Unlike members, it cannot miss
// a process that /proc hides, or one that keeps forking and exiting.
func (t *processTree) groupHasWork() bool {
	if unix.Kill(-t.pid, 0) == unix.ESRCH {
		return false
	}
	// A zombie stays in the group until its parent waits for it, which a daemon may never do.
	return !slices.ContainsFunc(allProcesses(), func(p process) bool {
		if p.group != t.pid || !p.ended() {
			return false
		}
		parent, ok := readProcess(p.parent)
		return ok && parent.pid != t.root && parent.session != p.session
	})
}

// allProcesses reads all of /proc. It reads the newest first, because they may be gone soon.
func allProcesses() []process {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	var all []process
	for _, name := range slices.Backward(names) {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		if p, ok := readProcess(pid); ok {
			all = append(all, p)
		}
	}
	return all
}
