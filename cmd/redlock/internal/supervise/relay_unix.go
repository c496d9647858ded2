//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"slices"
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

	// ownsGroup is true if the command would have left its caller's process group, as an interactive shell and
	// timeout(1) do. The signals in its group are then its own business, unless it dies of one.
	ownsGroup bool
	// inspections fires when ownsGroup is to be updated. A command may have ended by the time of its last signal.
	inspections <-chan time.Time
	// withheld are the signals that were not passed up because of ownsGroup.
	withheld []unix.Signal
}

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

// inspect updates ownsGroup. The command leads a group already, so its own setpgid has no visible effect. However, a
// program that changes its group also ignores the signals that could stop it in the background.
func (r *relay) inspect(command int) {
	if ignored, ok := ignoredSignals(command); ok {
		r.ownsGroup = ignored&maskOf(unix.SIGTTOU) != 0 && ignored&(maskOf(unix.SIGTSTP)|maskOf(unix.SIGTTIN)) != 0
	}
}

// lendTerminal gives the command the terminal if our job has it, and reports whether it did.
func (s *Supervisor) lendTerminal() bool {
	if s.status != nil || !s.tty.isOurs() {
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
	if s.status != nil && s.status.Signaled() && slices.Contains(s.relay.withheld, s.status.Signal()) {
		s.passUp(s.status.Signal())
	}
	s.relay = relay{}
}

// handleWitnessed handles a value from s.relay.reports.
func (s *Supervisor) handleWitnessed(sig unix.Signal) {
	r := &s.relay
	r.inspect(s.child.pid)
	switch {
	case sig == 0: // the witness has ended
		r.reports = nil
	case r.forwarded[sig] > 0:
		r.forwarded[sig]--
	case sig == unix.SIGHUP && isControllingTerminal(s.tty.fd): // no hang-up, so probably a request to reload
	case r.ownsGroup:
		r.withheld = append(r.withheld, sig)
	default:
		s.passUp(sig)
	}
}

// passUp sends sig to our own group.
func (s *Supervisor) passUp(sig unix.Signal) {
	_ = unix.Kill(0, sig)
	if !signal.Ignored(sig) {
		s.dropOwnCopy(sig)
	}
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
