//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"slices"

	"golang.org/x/sys/unix"
)

// Keyboard lets Ctrl-C, Ctrl-\ and Ctrl-Z act on redlock as on any other program, although redlock catches their
// signals. That matters because bash and zsh continue a script or a loop unless its program has died of the signal.
//
// A nil *Keyboard stands for a process without a controlling terminal, and does nothing. One goroutine at a time may
// use a Keyboard.
type Keyboard struct {
	tty *terminal
	// nested is true under another redlock, which forwards keys to us when our group does not have the terminal.
	nested bool
	// witness is in our own group. It tells a key from a signal that a program has sent to redlock alone.
	witness *witness
	// pressed has the signals of the keys that no command has handled.
	pressed []unix.Signal
	// stops receives TSTP between commands. Go cannot restore its default action once it has been caught.
	stops chan os.Signal
}

// WatchKeyboard returns the Keyboard of this process. Call it before catching any signal, and call Finish last.
// nested says that this process was started under another redlock.
func WatchKeyboard(nested bool) *Keyboard {
	tty := openTerminal()
	if tty == nil {
		return nil
	}
	k := &Keyboard{tty: tty, nested: nested, stops: make(chan os.Signal, 1)}
	go k.obeyStops()
	if !isCaptured() {
		k.witness = startWitness(nil)
	}
	return k
}

// isCaptured reports whether our caller seems to be a program rather than a shell, because it reads each of our outputs
// through a pipe and keeps the terminal's input to itself. Such a caller may start many waiting redlocks and handles
// keys on its own, so the witness is not needed before the command starts.
func isCaptured() bool {
	stdout, outErr := os.Stdout.Stat()
	stderr, errErr := os.Stderr.Stat()
	if outErr != nil || errErr != nil || isControllingTerminal(unix.Stdin) {
		return false
	}
	return stdout.Mode()&stderr.Mode()&os.ModeNamedPipe != 0 && !os.SameFile(stdout, stderr)
}

func (k *Keyboard) obeyStops() {
	for range k.stops {
		if !k.tty.noJobControl {
			stopSelf()
		}
	}
}

// beginSupervision leaves TSTP to a Supervisor, which must catch it already.
func (k *Keyboard) beginSupervision() {
	if k == nil {
		return
	}
	signal.Stop(k.stops)
	if k.witness == nil {
		k.witness = startWitness(nil)
	}
}

// endSupervision takes TSTP over from a Supervisor.
func (k *Keyboard) endSupervision() {
	if k != nil {
		signal.Notify(k.stops, unix.SIGTSTP)
	}
}

// commandEnded forgets the keys that the command has survived or handled. Its exit code is the answer to those.
func (k *Keyboard) commandEnded(status unix.WaitStatus) {
	if k == nil {
		return
	}
	k.collect()
	k.pressed = slices.DeleteFunc(k.pressed, func(sig unix.Signal) bool { return !status.Signaled() || sig != status.Signal() })
}

func (k *Keyboard) collect() {
	for _, sig := range k.witness.collect() {
		if sig != unix.SIGHUP && !signal.Ignored(sig) {
			k.pressed = append(k.pressed, sig)
		}
	}
}

// Interrupted reports whether Ctrl-C or Ctrl-\ has ended the command, or was pressed while no command ran.
func (k *Keyboard) Interrupted() bool {
	if k == nil {
		return false
	}
	k.collect()
	// A signal to a group in the background comes from a program, which expects an exit code.
	return len(k.pressed) > 0 && (k.nested || k.tty.isOurs())
}

// Finish ends this process by the key's signal if it was Interrupted. Otherwise, or where a process cannot do that,
// Finish returns and the caller should exit.
func (k *Keyboard) Finish() {
	if k == nil {
		return
	}
	interrupted := k.Interrupted()
	k.witness.dismiss()
	if interrupted {
		dieOf(slices.Min(k.pressed)) // INT goes before QUIT, because more callers stop for it
	}
}
