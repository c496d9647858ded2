//go:build unix

package supervise

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"

	"example.com/redlock/cmd/redlock/internal/exit"
	"golang.org/x/sys/unix"
)

// child is a command under its guardian, as redlock sees it.
type child struct {
	processTree
	guardian int      // its process id
	link     *os.File // to the guardian
	// ready is true once reportReady has been read.
	ready bool
	// reports receives all reports that follow the start of the command.
	reports chan report
	// closed is closed when reports no longer has a reader.
	closed chan struct{}
	// listening counts the goroutine that writes to reports.
	listening sync.WaitGroup
}

// newGuardian starts a guardian. Its first report will be reportReady.
func newGuardian() (*child, error) {
	adoptOrphans() // we inherit the command's processes if the guardian is killed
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
	// The guardian inherits its end under the same descriptor number. Any other number might belong to a file that
	// the command must inherit, as under make -j.
	args := []string{guardianName, strconv.Itoa(ends[1])}
	pid, err := fork(program, args, os.Environ(), &syscall.SysProcAttr{Setpgid: true})
	unix.Close(ends[1])
	link := os.NewFile(uintptr(ends[0]), "guardian")
	if err != nil {
		link.Close()
		return nil, err
	}
	ReapChildren()
	return &child{guardian: pid, link: link, reports: make(chan report), closed: make(chan struct{})}, nil
}

// close frees the descriptors and the goroutine of c. A guardian that was not dismissed then
// assumes that redlock has died, and kills the remaining processes.
func (c *child) close() {
	close(c.closed)
	c.link.Close()
	c.listening.Wait()
	c.processTree.close()
}

// awaitReady waits until the guardian can take a request.
func (c *child) awaitReady() error {
	if c.ready {
		return nil
	}
	defer c.keepAwake()()
	c.processTree = newProcessTree(c.guardian)
	if _, err := c.read(); err != nil {
		return errGuardianKilled
	}
	c.ready = true
	return nil
}

// start has the guardian start the command, and waits for the answer. Nothing is started after the time that
// deadline returns: this process may have been stopped since it acquired the lock.
//
// If the guardian is killed before it answers, the command may run. So start succeeds, the pid stays 0, and the
// first report is reportGuardianKilled.
func (c *child) start(request startRequest, deadline func() time.Time) error {
	if err := c.awaitReady(); err != nil {
		return err
	}
	defer c.keepAwake()()
	request.deadline = guardTime(deadline()) // only now, as the lease may have been extended
	if err := request.write(c.link); err != nil {
		return errGuardianKilled
	}
	if r, err := c.read(); err == nil {
		if r.Late {
			return errNotExtended
		}
		if r.Kind == reportStartFailed {
			return startError(request.args[0], &fs.PathError{Op: "fork/exec", Path: request.path, Err: syscall.Errno(r.Errno)})
		}
		c.setCommand(int(r.PID))
	}
	tree := c.processTree // the Supervisor may change the original
	c.listening.Go(func() { c.listen(tree) })
	return nil
}

// wakeGuardian continues the guardian, in case another process has stopped it. Only the guardian can report that the
// command has ended.
func (c *child) wakeGuardian() { _ = unix.Kill(c.guardian, unix.SIGCONT) }

// keepAwake wakes the guardian periodically until stop is called. The start must not hang, because the lease is not
// watched in the meantime.
func (c *child) keepAwake() (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-time.After(wakeInterval):
				c.wakeGuardian()
			case <-done:
				return
			}
		}
	}()
	return func() { close(done) }
}

var errGuardianKilled = errors.New("the guardian of the command was killed")

func startError(name string, err error) error {
	if errors.Is(err, fs.ErrNotExist) { // the command, or the interpreter in its first line
		return fmt.Errorf("%w: %s: %w", exit.ErrNotFound, name, err)
	}
	return fmt.Errorf("%w: %s: %w", exit.ErrCannotRun, name, err)
}

// listen passes the guardian's reports on to c.reports, up to the last.
func (c *child) listen(tree processTree) {
	for {
		r, err := c.read()
		if err != nil {
			c.watchOrphans(tree)
			return
		}
		if !c.deliver(r) || r.isLast() {
			return
		}
	}
}

// deliver sends r to c.reports. It reports false if c was closed first.
func (c *child) deliver(r report) bool {
	select {
	case c.reports <- r:
		return true
	case <-c.closed:
		return false
	}
}

// watchOrphans reports in place of a guardian that was killed. The rest of the tree has been reparented to this
// process, which polls until it is gone.
func (c *child) watchOrphans(orphans processTree) {
	orphans.root = os.Getpid()
	if !c.deliver(report{Kind: reportGuardianKilled}) {
		return
	}
	const maxInterval = 100 * time.Millisecond // reading /proc takes milliseconds
	interval := pollInterval
	for orphans.hasGroup() || len(orphans.membersTwice()) > 0 {
		select {
		case <-time.After(interval):
		case <-c.closed:
			return
		}
		interval = min(2*interval, maxInterval)
	}
	c.deliver(report{Kind: reportAllGone})
}

func (c *child) read() (r report, err error) {
	err = binary.Read(c.link, binary.NativeEndian, &r)
	return r, err
}

// guardUntil tells the guardian when the command has to be gone, whatever happens to this process.
func (c *child) guardUntil(t time.Time) { c.send(guardTime(t)) }

// guardTime returns when the guardian has to kill the command for it to be gone at t. The result is
// above zero, so it is never taken for another control word.
func guardTime(t time.Time) int64 {
	now := monotonicNow() // read first, so that a suspension here makes the result early rather than late
	return max(now+int64(time.Until(t)-minKillMargin), 1)
}

// dismissGuardian ends the guardian. It leaves the command's background processes alone.
func (c *child) dismissGuardian() { c.send(controlDismiss) }

// send writes a control word without blocking. The socket has room unless the guardian hangs, and
// that must not block the Supervisor.
func (c *child) send(word int64) {
	conn, err := c.link.SyscallConn()
	if err != nil {
		return
	}
	_ = conn.Write(func(fd uintptr) bool {
		_, _ = unix.Write(int(fd), binary.NativeEndian.AppendUint64(nil, uint64(word)))
		return true
	})
}
