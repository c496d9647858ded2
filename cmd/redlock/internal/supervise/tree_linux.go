package supervise

import (
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// groupWatch tells, when asked, whether pid still is the process that it is now,
// dead or alive: until its parent has waited for it no other can have its id.
func groupWatch(pid int) func() bool {
	fd, err := unix.PidfdOpen(pid, 0) // since Linux 5.3
	if err != nil {
		return func() bool { return err != unix.ESRCH && unix.Kill(pid, 0) != unix.ESRCH }
	}
	return func() bool { return unix.PidfdSendSignal(fd, 0, nil, 0) != unix.ESRCH }
}

// members lists the family as /proc shows it, without those that have ended.
func (f *family) members() []proc {
	// A /proc of another PID namespace has other ids.
	if self, err := os.Readlink("/proc/self"); err != nil || self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	if root, ok := readProc(f.root); !ok || root.start > f.since {
		return nil // the guardian has ended, and its id is another's
	}
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	slices.Reverse(names) // the newest first: they may be gone soon
	children, groups := map[int][]proc{}, map[int]int{}
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			if p, ok := readProc(pid); ok {
				children[p.parent] = append(children[p.parent], p)
				groups[p.group]++
			}
		}
	}
	var found []proc
	for next := []int{f.root}; len(next) > 0; next = next[1:] {
		for _, p := range children[next[0]] {
			if p.start < f.since {
				continue
			}
			next = append(next, p.pid)
			groups[p.group]--
			if !p.ended() {
				found = append(found, p)
			}
		}
	}
	for i, p := range found {
		found[i].among = groups[p.group] == 0
	}
	return found
}
