package supervise

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// readProcess reads a process from /proc. The state comes from its first thread, or from another thread if
// the first has ended.
func readProcess(pid int) (p process, ok bool) {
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
func (p process) threads() (found []process) {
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

// readStat reads a process or a thread from dir. See proc_pid_stat(5).
func readStat(dir string, pid int) (p process, ok bool) {
	stat, err := os.ReadFile(dir + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return p, false
	}
	// The name stands in parentheses, and may hold any byte.
	open, end := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')')
	if open < 0 || end < open {
		return p, false
	}
	p.pid = pid
	p.name = string(stat[open+1 : end])
	fields := strings.Fields(string(stat[end+1:]))
	const ( // indexes into the fields that follow the name
		state   = 0
		parent  = 1
		group   = 2
		session = 3
		flags   = 6
		start   = 19
		pending = 28
		ignored = 30
	)
	if len(fields) <= ignored {
		return p, false
	}
	p.state = fields[state][0]
	p.parent, _ = strconv.Atoi(fields[parent])
	p.group, _ = strconv.Atoi(fields[group])
	p.session, _ = strconv.Atoi(fields[session])
	p.onlyForked = hasFlag(fields[flags], flagOnlyForked)
	p.exiting = isExiting(fields[flags], fields[pending])
	p.ignored, _ = strconv.ParseUint(fields[ignored], 10, 64)
	p.start, _ = strconv.ParseUint(fields[start], 10, 64)
	return p, true
}

// canRun reports whether p can still do work: it is not stopped, nor about to stop or end.
//
// A process handles STOP only when it leaves the kernel, and one thread takes the signal for all.
// So a STOP is first pending and then shows in a thread. Checking in that order cannot miss it.
func (p process) canRun() bool {
	if p.isPending(unix.SIGSTOP) || p.isPending(unix.SIGKILL) {
		return false
	}
	threads := p.threads()
	return !slices.ContainsFunc(threads, process.stopped) && slices.ContainsFunc(threads, func(t process) bool { return !t.exiting })
}

// isPending reports whether sig waits for a thread of p to take it. See proc_pid_status(5).
func (p process) isPending(sig unix.Signal) bool {
	status, _ := os.ReadFile("/proc/" + strconv.Itoa(p.pid) + "/status")
	_, rest, _ := strings.Cut(string(status), "\nShdPnd:\t")
	digits, _, _ := strings.Cut(rest, "\n")
	mask, err := strconv.ParseUint(digits, 16, 64)
	return err == nil && mask&maskOf(sig) != 0
}

// The flags of a thread, from linux/sched.h.
const (
	flagExiting    = 0x4   // PF_EXITING
	flagOnlyForked = 0x40  // PF_FORKNOEXEC
	flagSignaled   = 0x400 // PF_SIGNALED
)

// hasFlag reports whether flags, as /proc shows them, include any of mask.
func hasFlag(flags string, mask uint64) bool {
	bits, _ := strconv.ParseUint(flags, 10, 64)
	return bits&mask != 0
}

// isExiting reports whether a thread is ending, given its flags and pending signals. Linux drops a
// STOP for a process that is ending, and gives all its threads KILL.
func isExiting(flags, pending string) bool {
	signals, _ := strconv.ParseUint(pending, 10, 64)
	return hasFlag(flags, flagExiting|flagSignaled) || signals&maskOf(unix.SIGKILL) != 0
}

// signal sends sig to p, unless its id has been reused by another process.
func (p process) signal(sig unix.Signal) error {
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

// stopThreads passes a pending STOP on to the other threads. Linux leaves it to the first thread,
// even while that is blocked in the kernel and the others run. A STOP that CONT has discarded is not
// sent again.
func (p process) stopThreads() {
	for _, thread := range p.threads() {
		if thread.pid != p.pid && !thread.stopped() && p.isPending(unix.SIGSTOP) {
			_ = unix.Tgkill(p.pid, thread.pid, unix.SIGSTOP)
		}
	}
}
