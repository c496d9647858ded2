//go:build unix

package supervise

import (
	"encoding/binary"
	"io"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// redlock and its guardian talk over a socket pair. Both run the same program on the same machine,
// so numbers have the native byte order.
//
//	guardian: reportReady
//	redlock:  one startRequest
//	guardian: reportStarted or reportStartFailed, then a report for each change of the command
//	redlock:  control words, each an int64

// startRequest tells the guardian which command to start.
type startRequest struct {
	path string
	args []string
	env  []string
	// foreground puts the command into the foreground of the terminal.
	foreground bool
	// deadline is when the command has to be gone, by monotonicNow. After it, nothing is started.
	deadline int64
}

// write sends the length of r, and then its fields with a NUL between them. The fields may hold any
// other byte.
func (r startRequest) write(w io.Writer) error {
	header := []string{r.path, strconv.FormatBool(r.foreground), strconv.FormatInt(r.deadline, 10), strconv.Itoa(len(r.args))}
	text := strings.Join(slices.Concat(header, r.args, r.env), "\x00")
	if err := binary.Write(w, binary.NativeEndian, int64(len(text))); err != nil {
		return err
	}
	_, err := io.WriteString(w, text)
	return err
}

func readStartRequest(link io.Reader) (r startRequest, err error) {
	var length int64
	if err := binary.Read(link, binary.NativeEndian, &length); err != nil {
		return r, err
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(link, text); err != nil {
		return r, err
	}
	fields := strings.Split(string(text), "\x00")
	r.path = fields[0]
	r.foreground, _ = strconv.ParseBool(fields[1])
	r.deadline, _ = strconv.ParseInt(fields[2], 10, 64)
	argc, err := strconv.Atoi(fields[3])
	r.args = fields[4 : 4+argc]
	r.env = fields[4+argc:]
	return r, err
}

// A control word above zero is a new deadline, by monotonicNow. The other two are these.
const (
	controlSuspended = 0  // the command is stopped, and redlock stops too: no deadline applies
	controlDismiss   = -1 // the command has ended: exit, and leave its background processes alone
)

// report is a message from the guardian to redlock. All its fields have a fixed size.
type report struct {
	Kind reportKind
	// At is when the guardian sent the report, in Unix nanoseconds, or 0 after the guardian was killed. Unlike
	// monotonicNow, that clock includes a suspension of the machine.
	At int64
	// PID is the command, with reportStarted and reportReplaced.
	PID int32
	// Errno is the error, with reportStartFailed.
	Errno uint32
	// Status is a unix.WaitStatus, with reportStopped and reportEnded.
	Status uint32
	// Left is true with reportEnded if the command has left processes behind.
	Left bool
	// Late is true if the deadline has passed. The guardian has then killed the command or the
	// processes that it left. With reportStartFailed it has not started the command.
	Late bool
}

// isLast reports whether r says that nothing is left of a command that has run.
func (r report) isLast() bool {
	endedAlone := r.Kind == reportEnded && !r.Left
	return endedAlone || r.Kind == reportAllGone
}

// endsWork reports whether r says that no process is left that the lease has to cover.
func (r report) endsWork(background Background) bool {
	switch {
	case r.isLast():
		return true
	case background == LeaveBackground:
		return r.Kind == reportEnded
	}
	return background == AwaitAttached && r.Kind == reportOnlyDaemons
}

type reportKind int32

const (
	reportReady          reportKind = iota + 1 // the guardian waits for its startRequest
	reportStarted                              // the command runs
	reportStartFailed                          // the command could not be started
	reportReplaced                             // the command was setsid(1), and its job is the command now
	reportStopped                              // a signal has stopped the command
	reportEnded                                // the command has ended
	reportOnlyDaemons                          // all its descendants that are left have detached
	reportAllGone                              // all its descendants have ended too
	reportGuardianKilled                       // the link has ended early; child.listen makes this report
)

// monotonicNow reads the clock that redlock and its guardian have in common.
func monotonicNow() int64 {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts)
	return ts.Nano()
}
