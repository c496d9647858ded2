//go:build unix

package supervise

import (
	"encoding/binary"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// A terminal sends its signals to a whole process group, whereas a program usually signals one process. A Go
// program cannot see who has sent a signal, nor what another group receives. So a witness, a second process of the
// same program, sits in a group and reports the signals that it gets.
//
//	redlock: an int32, which is the group to join, or 0 to stay
//	witness: a byte for each signal as it arrives, and a 0 to answer each request after all earlier signals

// witnessName is the witness's name in lists of processes.
const witnessName = "lock-witness"

// witnessPatience is how many wakeIntervals a witness may take to answer, which includes its start.
const witnessPatience = 50

// terminalSignals are the signals by which a terminal ends its foreground group: Ctrl-C, Ctrl-\ and a hang-up.
var terminalSignals = []os.Signal{unix.SIGINT, unix.SIGQUIT, unix.SIGHUP}

// RunWitness returns at once, unless args show that this process was started as a witness. Then it reports signals
// until its input ends, and exits. A program that calls WatchKeyboard must call it first in main.
func RunWitness(args []string) {
	if len(args) != 1 || args[0] != witnessName {
		return
	}
	// main starts on the thread that the kernel prefers for signals. By staying there, it reads a request only after
	// the handlers of earlier signals have run.
	runtime.LockOSThread()
	nameProcess(witnessName)
	signal.Ignore(unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU)
	caught := make(chan os.Signal, 16)
	signal.Notify(caught, terminalSignals...)
	go func() {
		for sig := range caught {
			_, _ = os.Stdout.Write([]byte{byte(sig.(unix.Signal))})
		}
	}()
	for {
		var group int32
		if err := binary.Read(os.Stdin, binary.NativeEndian, &group); err != nil {
			os.Exit(0)
		}
		if group != 0 {
			// Survive a TERM that redlock forwards, because Ctrl-C may follow it. In redlock's own group TERM
			// must still work: if the guardian is killed, that witness is mistaken for one of the command's processes.
			signal.Ignore(unix.SIGTERM)
			_ = unix.Setpgid(0, int(group)) // fails if the command has ended already
		}
		flushSignals()
		caught <- unix.Signal(0)
	}
}

// flushSignals waits until package signal has delivered the signals that its handler has seen, as signal.Stop does.
func flushSignals() {
	c := make(chan os.Signal, 1)
	signal.Notify(c, terminalSignals...)
	signal.Stop(c)
}

// witness is redlock's end of the link to a witness process. A nil *witness sees nothing. One goroutine at a time
// may use it.
type witness struct {
	pid      int
	requests *os.File
	// reports receives the witness's bytes. It is closed when the witness has ended.
	reports chan unix.Signal
}

// startWitness starts a witness in our own group, and waits until it catches signals. It returns nil if
// that fails, because a command is better run without a witness than not at all.
func startWitness() *witness {
	program, err := ownProgram()
	if err != nil {
		return nil
	}
	input, requests, err := os.Pipe()
	if err != nil {
		return nil
	}
	defer input.Close()
	reports, output, err := os.Pipe()
	if err != nil {
		requests.Close()
		return nil
	}
	defer output.Close()
	// Its standard error cannot be written, so that an early QUIT prints no stack trace.
	streams := []uintptr{input.Fd(), output.Fd(), input.Fd()}
	pid, err := syscall.ForkExec(program, []string{witnessName}, &syscall.ProcAttr{Env: os.Environ(), Files: streams})
	if err != nil {
		requests.Close()
		reports.Close()
		return nil
	}
	output.Close() // or a witness that dies would go unnoticed
	w := &witness{pid: pid, requests: requests, reports: make(chan unix.Signal)}
	go w.listen(reports)
	w.collect()
	return w
}

func (w *witness) listen(reports io.ReadCloser) {
	defer close(w.reports)
	defer reports.Close()
	for b := make([]byte, 1); ; {
		if _, err := reports.Read(b); err != nil {
			return
		}
		w.reports <- unix.Signal(b[0])
	}
}

// collect returns the signals that the witness has received so far, except for those already taken from w.reports.
func (w *witness) collect() []unix.Signal { return w.join(0) }

// join is collect, but also moves the witness into a process group.
func (w *witness) join(group int) (seen []unix.Signal) {
	if w == nil {
		return nil
	}
	_ = binary.Write(w.requests, binary.NativeEndian, int32(group)) // if the witness has ended, reports is closed
	for waited := 0; waited < witnessPatience; {
		select {
		case sig := <-w.reports:
			if sig == 0 {
				return seen
			}
			seen = append(seen, sig)
		case <-time.After(wakeInterval):
			waited++
			_ = unix.Kill(w.pid, unix.SIGCONT) // it may have been stopped with its group
		}
	}
	_ = unix.Kill(w.pid, unix.SIGKILL) // its late answer would be taken for the answer to the next request
	return seen
}

// dismiss ends the witness, and returns the last of its signals.
func (w *witness) dismiss() []unix.Signal {
	if w == nil {
		return nil
	}
	seen := w.collect()
	w.requests.Close()
	for {
		select {
		case _, alive := <-w.reports:
			if !alive {
				_, _ = unix.Wait4(w.pid, nil, 0, nil) // a container may have no process that reaps orphans
				return seen
			}
		case <-time.After(wakeInterval):
			_ = unix.Kill(w.pid, unix.SIGKILL)
		}
	}
}
