//go:build unix

package supervise

import (
	"cmp"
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
	// getsKeys is true if our group began in the foreground, or under another redlock that forwards keys to it. Asking
	// the terminal after a key is not enough, because the shell takes it back as soon as the job's first process dies.
	getsKeys bool
	// witness is in our own group. It distinguishes a key press from a signal that was sent to redlock alone.
	witness *witness
	// pressed is true after any Ctrl-C or Ctrl-\.
	pressed bool
	// unhandled has the signals of the keys that no command has handled.
	unhandled []unix.Signal
	// stops receives TSTP between commands. Go cannot restore its default action once it has been caught.
	stops chan os.Signal
}

// WatchKeyboard returns the Keyboard of this process. Call it before catching INT, and call Finish last.
// nested says that this process was started under another redlock.
func WatchKeyboard(nested bool) *Keyboard {
	tty := openTerminal()
	if tty == nil {
		return nil
	}
	k := &Keyboard{tty: tty, getsKeys: nested || tty.isOurs(), stops: make(chan os.Signal, 1)}
	go k.obeyStops()
	if !isCaptured() {
		k.needWitness()
	}
	return k
}

// isCaptured reports whether our caller seems to be a program rather than a shell, because it reads each of our outputs
// through a pipe of its own and gives us no input. Such a caller may start many waiting redlocks and handles keys by
// itself, so the witness is not needed before the command starts.
func isCaptured() bool {
	null, nullErr := os.Stat(os.DevNull)
	stdin, inErr := os.Stdin.Stat()
	stdout, outErr := os.Stdout.Stat()
	stderr, errErr := os.Stderr.Stat()
	if cmp.Or(nullErr, inErr, outErr, errErr) != nil {
		return false
	}
	return os.SameFile(stdin, null) && stdout.Mode()&stderr.Mode()&os.ModeNamedPipe != 0 && !os.SameFile(stdout, stderr)
}

func (k *Keyboard) obeyStops() {
	for range k.stops {
		if !k.tty.noJobControl {
			stopSelf()
		}
	}
}

// needWitness starts the witness, unless it has been started.
func (k *Keyboard) needWitness() {
	if k != nil && k.witness == nil {
		k.witness = startWitness()
	}
}

// ignoreStops ignores TSTP until catchStops is called.
func (k *Keyboard) ignoreStops() {
	if k != nil {
		signal.Ignore(unix.SIGTSTP)
	}
}

// leaveStops leaves TSTP to a Supervisor, which must already be handling it.
func (k *Keyboard) leaveStops() {
	if k != nil {
		signal.Stop(k.stops)
	}
}

// catchStops makes TSTP stop this process.
func (k *Keyboard) catchStops() {
	if k != nil {
		signal.Notify(k.stops, unix.SIGTSTP)
	}
}

// commandEnded forgets the keys that the command has survived or handled, because its exit code already
// reflects them. forwarded says whether the signal that has ended the command, if any, has come from us.
func (k *Keyboard) commandEnded(status unix.WaitStatus, forwarded bool) {
	if k == nil {
		return
	}
	k.collect()
	sig := status.Signal() // -1 after an exit
	// A program that reads Ctrl-C as input may raise the signal itself, and no witness sees that. An interactive shell
	// ends its loop only if we die of it too. It reports the same exit code either way.
	raised := !forwarded && k.tty.job == unix.Getpid() && !k.tty.noJobControl
	if raised {
		k.record(sig)
	}
	k.unhandled = slices.DeleteFunc(k.unhandled, func(key unix.Signal) bool { return key != sig })
}

func (k *Keyboard) collect() {
	for _, sig := range k.witness.collect() {
		k.record(sig)
	}
}

// record notes sig if a key can have caused it. If our job was started in the background and is still there, the
// signal comes from a program, which expects an exit code.
func (k *Keyboard) record(sig unix.Signal) {
	isKey := sig == unix.SIGINT || sig == unix.SIGQUIT
	if isKey && !signal.Ignored(sig) && (k.getsKeys || k.tty.isOurs()) {
		k.pressed = true
		k.unhandled = append(k.unhandled, sig)
	}
}

// unhandledKey returns the signal of a key that has ended the command, or was pressed while none ran. It returns 0 if
// there is no such key.
func (k *Keyboard) unhandledKey() unix.Signal {
	if k == nil {
		return 0
	}
	k.collect()
	if len(k.unhandled) == 0 {
		return 0
	}
	return slices.Min(k.unhandled) // prefer INT to QUIT, because more callers abort on INT
}

// Pressed reports whether the user has pressed Ctrl-C or Ctrl-\, even if the command has handled it.
func (k *Keyboard) Pressed() bool {
	if k == nil {
		return false
	}
	k.collect()
	return k.pressed
}

// Finish ends this process by the signal of a key that no command has handled. If there is none, or where a process
// cannot do that, Finish returns and the caller should exit.
func (k *Keyboard) Finish() {
	if k == nil {
		return
	}
	key := k.unhandledKey()
	k.witness.dismiss()
	if key != 0 {
		dieOf(key)
	}
}
