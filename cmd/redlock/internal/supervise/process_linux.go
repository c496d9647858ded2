package supervise

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// readProc returns what the kernel tells of a process. That is the state of its first thread, or
// of another if the first has ended before it.
func readProc(pid int) (p proc, ok bool) {
	p, ok = readStat("/proc/", pid)
	if !p.ended() {
		return p, ok
	}
	for _, thread := range p.threads() {
		if !thread.ended() {
			p.state = thread.state
		}
	}
	return p, ok
}

// threads returns each thread of p, as if it were a process.
func (p proc) threads() (found []proc) {
	dir := "/proc/" + strconv.Itoa(p.pid) + "/task/"
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		id, _ := strconv.Atoi(entry.Name())
		if thread, ok := readStat(dir, id); ok {
			found = append(found, thread)
		}
	}
	return found
}

// readStat reads a process or a thread of dir: proc_pid_stat(5).
func readStat(dir string, pid int) (p proc, ok bool) {
	stat, err := os.ReadFile(dir + strconv.Itoa(pid) + "/stat")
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
	const state, parent, group, flags, start, pending = 0, 1, 2, 6, 19, 28
	if len(fields) <= pending {
		return p, false
	}
	p.state = fields[state][0]
	p.parent, _ = strconv.Atoi(fields[parent])
	p.group, _ = strconv.Atoi(fields[group])
	p.exiting = isExiting(fields[flags], fields[pending])
	p.start, _ = strconv.ParseUint(fields[start], 10, 64)
	return p, true
}

// works reports whether p can still do something: it is not stopped, nor about to stop or end. A
// process heeds STOP only when it leaves the kernel, and one thread takes it for all. So the order
// of the two looks leaves no gap.
func (p proc) works() bool {
	if p.isPending(unix.SIGSTOP) || p.isPending(unix.SIGKILL) {
		return false
	}
	threads := p.threads()
	return !slices.ContainsFunc(threads, proc.halted) && slices.ContainsFunc(threads, func(t proc) bool { return !t.exiting })
}

// isPending reports whether sig waits for a thread of p to take it: proc_pid_status(5).
func (p proc) isPending(sig unix.Signal) bool {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(p.pid) + "/status")
	_, rest, _ := strings.Cut(string(status), "\nShdPnd:\t")
	digits, _, _ := strings.Cut(rest, "\n")
	mask, err := strconv.ParseUint(digits, 16, 64)
	return err == nil && mask&maskOf(sig) != 0
}

// isExiting reads a thread's flags and pending signals. Linux drops a STOP for a process that is
// ending, and gives all its threads KILL.
func isExiting(flags, pending string) bool {
	const exiting, signaled = 0x4, 0x400 // PF_EXITING and PF_SIGNALED of linux/sched.h
	bits, _ := strconv.ParseUint(flags, 10, 64)
	signals, _ := strconv.ParseUint(pending, 10, 64)
	return bits&(exiting|signaled) != 0 || signals&maskOf(unix.SIGKILL) != 0
}

func maskOf(sig unix.Signal) uint64 { return 1 << (sig - 1) }

// signal sends sig to p, unless its id has passed to another process.
func (p proc) signal(sig unix.Signal) error {
	fd, openErr := unix.PidfdOpen(p.pid, 0)
	if openErr == nil {
		defer unix.Close(fd)
	}
	if _, ok := p.reread(); !ok {
		return unix.ESRCH
	}
	if openErr != nil { // an old kernel, or a filter of system calls
		return unix.Kill(p.pid, sig)
	}
	return unix.PidfdSendSignal(fd, sig, nil, 0)
}

// stopThreads passes a pending STOP on to the other threads. Linux leaves it to the first, even while
// that sits in the kernel and the others work. A STOP that CONT has discarded is not sent again.
func (p proc) stopThreads() {
	for _, thread := range p.threads() {
		if thread.pid != p.pid && !thread.halted() && p.isPending(unix.SIGSTOP) {
			_ = unix.Tgkill(p.pid, thread.pid, unix.SIGSTOP)
		}
	}
}
