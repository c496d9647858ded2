//go:build unix

package supervise

import (
	"bufio"
	bytewise "encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"golang.org/x/sys/unix"
)

// child is a command under its guardian.
type child struct {
	family
	guardian int
	link     *os.File // to the guardian
	reports  chan report
}

// isScript reports whether the first line of a file is text. A shell must not be given a
// program for another machine.
func isScript(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	line, _ := bufio.NewReader(f).ReadSlice('\n') // a part of the line is enough
	return !slices.Contains(line, 0)
}

// newGuardian starts a guardian, which says when it is ready to be told of its command.
func newGuardian() (*child, error) {
	adoptOrphans() // they fall to us if the guardian is killed
	program, err := ownProgram()
	if err != nil {
		return nil, err
	}
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	unix.CloseOnExec(ends[0])
	_ = unix.SetNonblock(ends[0], true) // a guardian that hangs must not stop us
	// The guardian finds its end under the same number. Any other might be that of a
	// file that the command is to inherit, as under make -j.
	argv := []string{guardianName, strconv.Itoa(ends[1])}
	pid, err := fork(program, argv, os.Environ(), &syscall.SysProcAttr{Setpgid: true})
	unix.Close(ends[1])
	link := os.NewFile(uintptr(ends[0]), "guardian")
	if err != nil {
		link.Close()
		return nil, err
	}
	go reap()
	return &child{guardian: pid, link: link, reports: make(chan report)}, nil
}

// reap waits for all our children: the guardian, and what falls to us as process 1 of
// a container or when the guardian has ended.
func reap() {
	for {
		if _, err := unix.Wait4(-1, nil, 0, nil); err != nil && err != unix.EINTR {
			return
		}
	}
}

// startChild starts a guardian, and has it carry out o, unless the end of the validity has
// passed: we may have been stopped since the lock was taken.
func startChild(o order, end func() time.Time) (*child, error) {
	c, err := newGuardian()
	if err != nil {
		return nil, fmt.Errorf("%w: its guardian: %w", exit.ErrCannotRun, err)
	}
	return c, c.start(o, end)
}

// start has the guardian carry out o. If the guardian is killed before it has said what became of
// that, the command may run. So start succeeds, the pid stays 0, and the first report says why.
func (c *child) start(o order, end func() time.Time) error {
	done := make(chan struct{})
	defer close(done)
	go c.keepAwake(done)
	c.family = newFamily(c.guardian)
	if _, err := c.read(); err != nil {
		return errUnguarded
	}
	o.until = guardTime(end()) // now, as the lease may have been extended
	if o.write(c.link) != nil {
		return errUnguarded
	}
	switch r, err := c.read(); {
	case err != nil:
	case r.Late:
		return errNotExtended
	case r.What == cmdFailed:
		return startError(o.argv[0], &fs.PathError{Op: "fork/exec", Path: o.path, Err: syscall.Errno(r.Errno)})
	default:
		c.ledBy(int(r.PID))
	}
	go c.listen()
	return nil
}

// wakeGuardian continues the guardian, in case somebody has stopped it. Only the guardian can tell
// that the command has ended.
func (c *child) wakeGuardian() { _ = unix.Kill(c.guardian, unix.SIGCONT) }

// keepAwake wakes the guardian now and then until done is closed. Nobody watches the lease while the
// command is started.
func (c *child) keepAwake(done <-chan struct{}) {
	for {
		select {
		case <-time.After(lookEvery * time.Millisecond):
			c.wakeGuardian()
		case <-done:
			return
		}
	}
}

var errUnguarded = errors.New("the guardian of the command was killed")

func startError(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) { // the command, or the interpreter in its first line
		return fmt.Errorf("%w: %s: %w", exit.ErrNotFound, name, err)
	}
	return fmt.Errorf("%w: %s: %w", exit.ErrCannotRun, name, err)
}

// listen passes on what the guardian reports. If the guardian is killed, the rest of
// the family is ours, and we look for ourselves when it is gone.
func (c *child) listen() {
	for {
		r, err := c.read()
		if err != nil {
			break
		}
		c.reports <- r
		if r.What == allGone || r.What == cmdEnded && !r.Left {
			return
		}
	}
	orphans := c.family
	orphans.root = os.Getpid()
	c.reports <- report{What: guardianKilled}
	const seldom = 100 * time.Millisecond // to look through /proc takes milliseconds
	for wait := pollEvery; orphans.hasGroup() || len(orphans.membersTwice()) > 0; wait = min(2*wait, seldom) {
		time.Sleep(wait)
	}
	c.reports <- report{What: allGone}
}

func (c *child) read() (r report, err error) {
	err = bytewise.Read(c.link, bytewise.NativeEndian, &r)
	return r, err
}

// guardUntil tells the guardian when the command has to be gone, whatever becomes of us.
func (c *child) guardUntil(t time.Time) { c.tell(guardTime(t)) }

// guardTime is when the guardian has to kill the command for it to be gone at t.
func guardTime(t time.Time) int64 {
	now := monotonicNow() // first: if we are stopped here, the time is too early
	return max(now+int64(time.Until(t)-killAtOnce), 1)
}

// letGo ends the guardian. It leaves alone what the command has left behind.
func (c *child) letGo() { c.tell(guardNoMore) }

// tell never waits: there is room, unless the guardian hangs, which must not stop us.
func (c *child) tell(word int64) {
	conn, err := c.link.SyscallConn()
	if err != nil {
		return
	}
	_ = conn.Write(func(fd uintptr) bool {
		_, _ = unix.Write(int(fd), bytewise.NativeEndian.AppendUint64(nil, uint64(word)))
		return true
	})
}
