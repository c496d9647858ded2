package main

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"strings"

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

// readProc returns what the kernel tells of a process: proc_pid_stat(5).
func readProc(pid int) (p proc, ok bool) {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return p, false
	}
	// The name stands in parentheses, and may hold any byte.
	open, end := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
	if open < 0 || end < open {
		return p, false
	}
	p.pid, p.name = pid, string(stat[open+1:end])
	fields := strings.Fields(string(stat[end+1:]))
	const state, parent, group, start = 0, 1, 2, 19
	if len(fields) <= start {
		return p, false
	}
	p.state = fields[state][0]
	p.parent, _ = strconv.Atoi(fields[parent])
	p.group, _ = strconv.Atoi(fields[group])
	p.start, _ = strconv.ParseUint(fields[start], 10, 64)
	return p, true
}

// aboutToStop reports whether a STOP is on its way to p. A process heeds it only when it leaves the
// kernel, and one thread takes it for all. So the order of the two looks leaves no gap.
func (p proc) aboutToStop() bool {
	dir := "/proc/" + strconv.Itoa(p.pid)
	status, _ := os.ReadFile(dir + "/status")
	if isPending(unix.SIGSTOP, string(status)) {
		return true
	}
	threads, _ := os.ReadDir(dir + "/task")
	return slices.ContainsFunc(threads, func(entry os.DirEntry) bool {
		id, _ := strconv.Atoi(entry.Name())
		thread, _ := readProc(id)
		return thread.halted()
	})
}

// isPending reports whether sig waits for a process with this status: proc_pid_status(5).
func isPending(sig unix.Signal, status string) bool {
	_, rest, _ := strings.Cut(status, "\nShdPnd:\t")
	digits, _, _ := strings.Cut(rest, "\n")
	mask, err := strconv.ParseUint(digits, 16, 64)
	return err == nil && mask&(1<<(sig-1)) != 0
}

// signal sends sig to p, unless its id has passed to another process.
func (p proc) signal(sig unix.Signal) error {
	fd, openErr := unix.PidfdOpen(p.pid, 0)
	if openErr == nil {
		defer unix.Close(fd)
	}
	if now, ok := readProc(p.pid); !ok || now.start != p.start {
		return unix.ESRCH
	}
	if openErr != nil { // an old kernel, or a filter of system calls
		return unix.Kill(p.pid, sig)
	}
	return unix.PidfdSendSignal(fd, sig, nil, 0)
}
