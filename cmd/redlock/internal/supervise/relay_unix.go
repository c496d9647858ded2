//go:build unix

package supervise

import (
	"os"
	"os/signal"
	"syscall"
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
}

// ownCopyTimeout bounds the wait for a signal that we have sent to our own group.
const ownCopyTimeout = 5 * time.Second

// newRelay returns a relay whose witness is ready, but has not yet joined a command. Until then it is in a group of
// its own, so that it reports no signal that our group has received anyway.
func newRelay() relay {
	w := startWitness(&syscall.SysProcAttr{Setpgid: true})
	if w == nil {
		return relay{}
	}
	return relay{witness: w, reports: w.reports, forwarded: map[unix.Signal]int{}}
}

// expect records that we are about to send sig to the command's group.
func (r *relay) expect(sig unix.Signal) {
	if r.witness != nil {
		r.forwarded[sig]++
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
		s.passUp(sig)
	}
}

// endRelay passes up the last signals, such as the one that has ended the command, and dismisses the witness. A
// stranger in the command's group would keep us from killing that group as a whole.
func (s *Supervisor) endRelay() {
	for _, sig := range s.relay.witness.dismiss() {
		s.passUp(sig)
	}
	s.relay = relay{}
}

// passUp handles a value from s.relay.reports. It sends the signal to our own group, unless it came from us.
func (s *Supervisor) passUp(sig unix.Signal) {
	if sig == 0 { // the witness has ended
		s.relay.reports = nil
		return
	}
	if s.relay.forwarded[sig] > 0 {
		s.relay.forwarded[sig]--
		return
	}
	if p, _ := readProcess(s.child.pid); p.controlsJobs {
		return // without us, an interactive shell would have left our group, and kept the keys to itself
	}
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
