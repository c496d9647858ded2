package supervise

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// setsid(1) normally replaces itself by its job. But the leader of a process group cannot start a session, and our
// command is one, unless startsSession is true. If the command executes setsid later, as "nice setsid job" does, setsid
// forks, and exits at once with 0. The guardian adopts the job, and treats it as the command.
//
// Daemons fork, exit and start a session too, so only the name of the program shows the difference. The arguments of
// the command are not enough, because a script may end with "exec setsid job".
const setsidName = "setsid"

// startsSession reports whether the program is setsid, which should not be started as the leader of a group. It would
// have to fork, and after setsid -w nothing shows which session belonged to its job rather than to a daemon.
func startsSession(program string) bool { return filepath.Base(program) == setsidName }

// setsidCall matches a call of setsid. Its group is the option -w or -f, with which setsid waits for its job or was
// asked to detach it. It then behaves as it does anywhere.
var setsidCall = regexp.MustCompile(`\bsetsid\b(?:(?:\s+-\S+)*\s+(-c*[fw]|--[fw]))?`)

// awaitChild waits until a child stops or ends, and returns it. If it is the command, and has left the job of setsid
// behind, successor is that job. args are those of the command. child may be 0, as with WNOHANG.
func awaitChild(status *unix.WaitStatus, command int, args []string) (child, successor int, err error) {
	// Look before waiting, because the wait removes the name of a process.
	var info unix.Siginfo
	switch err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WSTOPPED|unix.WNOWAIT, nil); err {
	case nil:
	case unix.EINTR, unix.ECHILD:
		return 0, 0, err
	default: // a filter of system calls must not make the command look finished
		child, err = unix.Wait4(-1, status, unix.WUNTRACED, nil)
		return child, 0, err
	}
	child = childIn(&info)
	isSetsid := false
	if child == command {
		p, _ := readProcess(child)
		isSetsid = p.name == setsidName && p.parent == os.Getpid()
	}
	child, err = unix.Wait4(child, status, unix.WUNTRACED|unix.WNOHANG, nil)
	if isSetsid && child == command && status.ExitStatus() == 0 {
		successor = jobOfSetsid(args)
	}
	return child, successor, err
}

// childIn returns si_pid, which package unix does not name. It begins a union that is aligned like a pointer.
func childIn(info *unix.Siginfo) int {
	type header struct {
		_   [3]int32
		_   [0]uintptr
		pid int32
	}
	return int((*header)(unsafe.Pointer(info)).pid)
}

// jobOfSetsid returns the child of this process that setsid has forked, or 0. The job may have ended already.
func jobOfSetsid(args []string) int {
	calls := setsidCall.FindAllStringSubmatch(strings.Join(args, " "), -1)
	inScript := !slices.ContainsFunc(args, startsSession)
	if !inScript {
		calls = calls[:1] // the rest are the job's
	}
	if len(calls) > 0 && !slices.ContainsFunc(calls, func(call []string) bool { return call[1] == "" }) {
		return 0
	}
	jobs := slices.DeleteFunc(allProcesses(), func(p process) bool { return p.parent != os.Getpid() || !mayBeJob(p) })
	slices.SortFunc(jobs, func(a, b process) int { return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.pid, b.pid)) })
	switch {
	case len(jobs) == 0:
		return 0
	case inScript:
		return jobs[len(jobs)-1].pid // the others are daemons that the script has started before
	}
	return jobs[0].pid // the others are the job's daemons
}

// mayBeJob reports whether p is still setsid, or is a program that was started in a session of its own. A daemon
// that has only forked is neither.
func mayBeJob(p process) bool {
	session, _ := unix.Getsid(p.pid) // p.session may be older than p.name
	return p.name == setsidName || session == p.pid && !p.onlyForked
}
