//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"time"

	"golang.org/x/sys/unix"
)

// relay is a witness in the command's group. While that group has the terminal, the script that has called us misses
// the terminal's signals, so the Supervisor passes them up to our own group. The zero relay sees nothing.
type relay struct {
	witness *witness
	// reports is the witness's channel, or nil once that is closed.
	reports <-chan unix.Signal
	// forwarded counts the signals that we have sent to the group ourselves, and that are not yet reported.
	forwarded map[unix.Signal]int

	// pending are the signals to pass up when due fires, or when the command ends.
	pending []unix.Signal
	due     <-chan time.Time

	kind commandKind
	// inspections fires when kind is to be updated. A command may have ended by the time of its last signal.
	inspections <-chan time.Time
	// withheld is the last signal in the group of a likeTimeout command, or 0.
	withheld unix.Signal
}

// commandKind identifies the programs that normally move into a process group of their own, where signals do not reach
// their caller. We cannot see that move, because the command leads a group already. Instead we recognise them by the
// job-control signals that they ignore.
type commandKind int

const (
	ordinary commandKind = iota
	// interactiveShell handles Ctrl-C itself, so its signals are not passed up.
	interactiveShell
	// likeTimeout may signal its own group, so only its exit status shows whether a signal came from a key.
	likeTimeout
)

// firstTimeoutCode is the lowest of the exit codes that timeout(1) uses for itself and for signals.
const firstTimeoutCode = 124

// passUpDelay gives the command time to die of a signal, so that we take the terminal back before our caller gets the
// signal. When the caller dies, the user's shell takes the terminal. If we took it back just after that, the shell
// could not read its input and would exit. takeBack's check does not prevent this, because it is not atomic.
const passUpDelay = 70 * time.Millisecond

// ownCopyTimeout bounds the wait for a signal that we have sent to our own group.
const ownCopyTimeout = 5 * time.Second

// newRelay returns a relay whose witness is ready, but has not yet joined a command. Until then it is in a group of
// its own, so that it reports no signal that our group has received anyway.
func newRelay() relay {
	w := startWitness()
	if w == nil {
		return relay{}
	}
	w.join(w.pid)
	return relay{witness: w, reports: w.reports, forwarded: map[unix.Signal]int{}, inspections: time.Tick(wakeInterval)}
}

// expect records that we are about to send sig to the command's group.
func (r *relay) expect(sig unix.Signal) {
	if r.witness != nil {
		r.forwarded[sig]++
	}
}

// inspect updates r.kind while the command lives.
func (r *relay) inspect(command int) {
	ignored, ok := ignoredSignals(command)
	if !ok {
		return
	}
	ours, _ := ignoredSignals(os.Getpid())
	inherited := ours & maskOf(unix.SIGTTIN) // under tmux, for example
	ignores := func(sig unix.Signal) bool { return ignored&^inherited&maskOf(sig) != 0 }
	switch {
	case ignores(unix.SIGTTOU) && ignores(unix.SIGTSTP):
		r.kind = interactiveShell
	case ignores(unix.SIGTTOU) && ignores(unix.SIGTTIN):
		r.kind = likeTimeout
	default:
		r.kind = ordinary
	}
}

// wasInterrupted reports whether a likeTimeout command has failed because of r.withheld, rather than timed out.
func (r *relay) wasInterrupted(status unix.WaitStatus) bool {
	failed := status.ExitStatus() > 0 && status.ExitStatus() < firstTimeoutCode
	return r.withheld != 0 && (failed || status.Signal() == r.withheld)
}

// lendTerminal gives the command the terminal if our job has it, and reports whether it did.
func (s *Supervisor) lendTerminal() bool {
	if s.status != nil || s.replaced || !s.tty.isOurs() {
		return false
	}
	if s.relay.witness == nil && s.job.Keyboard != nil {
		s.relay = newRelay()
		s.beginRelay()
	}
	return s.tty.give(s.child.pid)
}

// beginRelay moves the witness into the command's group.
func (s *Supervisor) beginRelay() {
	for _, sig := range s.relay.witness.join(s.child.pid) {
		s.handleWitnessed(sig)
	}
}

// endRelay passes up the last signals, such as the one that has ended the command, and dismisses the witness. While
// the witness is in the command's group, the processes that are left there cannot be killed as a group.
func (s *Supervisor) endRelay() {
	for _, sig := range s.relay.witness.dismiss() {
		s.handleWitnessed(sig)
	}
	if s.status != nil && s.relay.wasInterrupted(*s.status) {
		s.relay.pending = append(s.relay.pending, s.relay.withheld)
	}
	s.passUp()
	s.relay = relay{}
}

// handleWitnessed handles a value from s.relay.reports.
func (s *Supervisor) handleWitnessed(sig unix.Signal) {
	r := &s.relay
	r.inspect(s.child.pid)
	s.noteGroupSignal(sig)
	switch {
	case sig == 0: // the witness has ended
		r.reports = nil
	case r.forwarded[sig] > 0:
		r.forwarded[sig]--
	case sig == unix.SIGHUP && isControllingTerminal(s.tty.fd): // no hang-up, so probably a request to reload
	case r.kind == likeTimeout:
		r.withheld = sig
	case r.kind == ordinary:
		r.pending = append(r.pending, sig)
		if r.due == nil {
			r.due = time.After(passUpDelay)
		}
	}
}

// passUp sends the pending signals to our own group.
func (s *Supervisor) passUp() {
	for _, sig := range s.relay.pending {
		_ = unix.Kill(0, sig)
		if !signal.Ignored(sig) {
			s.dropOwnCopy(sig)
		}
	}
	s.relay.pending, s.relay.due = nil, nil
}

// dropOwnCopy takes sig out of the Job's signals, because the command has received it already.
func (s *Supervisor) dropOwnCopy(sig unix.Signal) {
	var others []os.Signal
	timeout := time.After(ownCopyTimeout)
	for waiting := true; waiting; {
		select {
		case got := <-s.job.Signals:
			if waiting = got != sig; waiting {
				others = append(others, got)
			}
		case <-timeout:
			waiting = false
		}
	}
	for _, other := range others {
		select {
		case s.job.Signals <- other:
		default: // package signal drops a signal for a full channel, too
		}
	}
}
