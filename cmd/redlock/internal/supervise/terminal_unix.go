//go:build unix

package supervise

import (
	"os"

	"golang.org/x/sys/unix"
)

// terminal is the controlling terminal. A nil *terminal stands for none. All methods but
// setForeground accept it.
type terminal struct {
	file *os.File
	fd   int
	// job is our process group, which the calling shell regards as the whole job.
	job int
	// exclusive is true if standard input and output are both the terminal. The job is then not a pipeline, so the
	// command may have the terminal from the start. In a pipeline another process may need it, such as a pager, and
	// the command gets it only when it tries to use it. Taking it back when the pager needs it would be too late:
	// by then the kernel has stopped our whole group, and a script or dash would report the job as stopped.
	exclusive bool
	// noJobControl is true if no shell with job control is above us, so a stopped job would never be continued.
	noJobControl bool
	// lent is true once the command has had the terminal.
	lent bool
}

func openTerminal() *terminal {
	file, err := os.OpenFile("/dev/tty", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		return nil
	}
	t := &terminal{file: file, fd: int(file.Fd()), job: unix.Getpgrp()}
	t.exclusive = isControllingTerminal(unix.Stdin) && isControllingTerminal(unix.Stdout)
	if session, err := unix.Getsid(0); err == nil {
		leaderGroup, err := unix.Getpgid(session)
		t.noJobControl = err == nil && leaderGroup == t.job
	}
	return t
}

func isControllingTerminal(fd int) bool {
	_, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	return err == nil
}

func (t *terminal) close() {
	if t != nil {
		t.file.Close()
	}
}

func (t *terminal) isExclusive() bool { return t != nil && t.exclusive }

// foreground reports whether the group has the terminal.
func (t *terminal) foreground(group int) bool {
	if t == nil {
		return false
	}
	pgrp, err := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	return err == nil && pgrp == group
}

// isOurs reports whether our job has the terminal.
func (t *terminal) isOurs() bool { return t != nil && t.foreground(t.job) }

// lentBySibling reports whether another redlock in our job has lent the terminal to its command, as under make -j.
func (t *terminal) lentBySibling() bool {
	group, _ := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	command, _ := readProcess(group)
	guardian, _ := readProcess(command.parent)
	redlock, ok := readProcess(guardian.parent)
	return ok && guardian.name == guardianName && redlock.group == t.job
}

// lendAtStart reports whether the command is to start in the foreground, and records that.
func (t *terminal) lendAtStart() bool {
	if !t.isExclusive() || !t.isOurs() {
		return false
	}
	t.lent = true
	return true
}

// give puts the group into the foreground if our job has the terminal. It reports whether it did.
func (t *terminal) give(group int) bool {
	if !t.isOurs() {
		return false
	}
	if err := t.setForeground(group); err != nil {
		return false
	}
	t.lent = true
	return true
}

// takeBack puts our job back into the foreground, and reports whether it did. It does so only if
// the terminal belongs to group, or to a group that no longer exists, such as one of the command's own jobs.
func (t *terminal) takeBack(group int) bool {
	if t == nil || !t.lent {
		return false
	}
	pgrp, err := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP)
	if err != nil || pgrp == t.job {
		return false
	}
	if pgrp != group && unix.Kill(-pgrp, 0) != unix.ESRCH {
		return false
	}
	return t.setForeground(t.job) == nil
}

func (t *terminal) setForeground(group int) error {
	return unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group)
}
