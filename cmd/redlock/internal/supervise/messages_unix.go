//go:build unix

package supervise

import (
	bytewise "encoding/binary"
	"io"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// order tells the guardian what to start.
type order struct {
	path      string
	argv, env []string
	// foreground puts the command into the foreground of the terminal.
	foreground bool
	// until is when the command has to be gone, by monotonicNow. Later it is not started.
	until int64
}

// write sends o: its length and its strings, which may hold any byte but the NUL that
// stands between them.
func (o order) write(w io.Writer) error {
	fields := []string{o.path, strconv.FormatBool(o.foreground), strconv.FormatInt(o.until, 10), strconv.Itoa(len(o.argv))}
	text := strings.Join(append(append(fields, o.argv...), o.env...), "\x00")
	if err := bytewise.Write(w, bytewise.NativeEndian, int64(len(text))); err != nil {
		return err
	}
	_, err := io.WriteString(w, text)
	return err
}

func readOrder(r io.Reader) (o order, err error) {
	var length int64
	if err := bytewise.Read(r, bytewise.NativeEndian, &length); err != nil {
		return o, err
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(r, text); err != nil {
		return o, err
	}
	fields := strings.Split(string(text), "\x00")
	o.path = fields[0]
	o.foreground, _ = strconv.ParseBool(fields[1])
	o.until, _ = strconv.ParseInt(fields[2], 10, 64)
	argc, err := strconv.Atoi(fields[3])
	o.argv, o.env = fields[4:4+argc], fields[4+argc:]
	return o, err
}

// After the order, which says what to start, redlock sends one number at a time: when
// the command has to be gone, by monotonicNow, or one of these.
const (
	guardStopped = 0  // the command was stopped, and redlock stops, too
	guardNoMore  = -1 // the command has ended: leave what it left behind alone
)

// report is what the guardian tells redlock. All its fields have a fixed size.
type report struct {
	What   news
	PID    int32  // cmdStarted
	Errno  uint32 // cmdFailed
	Status uint32 // cmdStopped, cmdEnded: a unix.WaitStatus
	Left   bool   // cmdEnded: the command has left something behind
	// Late tells that the guardian has killed the command, or what it left behind,
	// because redlock had let the end of the validity pass. With cmdFailed it was too
	// late to start it.
	Late bool
}

type news int32

const (
	guardianReady news = iota + 1
	cmdStarted
	cmdFailed      // the command could not be started
	cmdStopped     // the command has stopped
	cmdEnded       // the command has ended
	allGone        // nothing is left of it, nor of what it has started
	guardianKilled // the guardian itself was killed; redlock says so to itself
)

// monotonicNow reads the clock that redlock and its guardian have in common.
func monotonicNow() int64 {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts)
	return ts.Nano()
}
