package guard

import (
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// Process is what a server says of itself, whatever data it has.
type Process struct {
	RunID string
	// ReplID changes at each start and each promotion. It also changes when the
	// first replica attaches and when the replication backlog is freed.
	ReplID string
	// ReplID2 names the master that a promotion replaced. Any other new ReplID clears it.
	ReplID2 string
	// Received is how many bytes the process was sent as a replica, in digits.
	Received string
	// Untold is true if the server does not say ReplID2 or Received. It may have been promoted, then.
	Untold bool
	// Logs is true if the process writes a log, from which it comes back.
	Logs bool
	// Rewrites is true if the process rewrites the log, or is about to.
	Rewrites bool
	// Rewrote is true if the process has rewritten the log since it started.
	Rewrote bool

	// The rest is as in protocol.HelloReply.
	Term                        string
	Version, Role, Master, Mode string
	Memory                      protocol.Memory
}

// life is empty for a replica.
func (p *Process) life() string {
	if p.Role != "master" {
		return ""
	}
	return p.ReplID
}

func (p *Process) promoted() bool { return p.Untold || strings.Trim(p.ReplID2, "0") != "" }

// hasDataOf reports whether the process has the data that it had in the given life.
//
// A new ReplID alone does not speak against that. But the sign of a promotion goes with the
// backlog. After that, only Received shows that the process was given another's data.
func (p *Process) hasDataOf(life string, seen note) bool {
	switch {
	case p.life() == "":
		return false
	case seen.replID != life:
		return life == p.ReplID
	}
	onlyIDChanged := !p.promoted() && seen.received == p.Received
	sameData := life == p.ReplID || onlyIDChanged
	return seen.runID == p.RunID && sameData
}

// restoredFromLog reports whether the process replaced the noted one, and has its data from the
// log. A log that was switched on later shows as a rewrite. A process that was a replica may
// be behind itself, whatever its disk has.
func (p *Process) restoredFromLog(seen note) bool {
	return seen.runID != "" && seen.runID != p.RunID &&
		p.Logs && !p.Rewrites && !p.Rewrote && !p.promoted() && p.Received == "0"
}

// logState says whether a node is marked as durable, and whether its log bears that out.
type logState string

const (
	unmarked logState = "0"
	logged   logState = "1"
	unlogged logState = "-" // marked, but the log does not have all of the data
)

// logComplete reports whether the log has all of the data. A log that is switched on has them once
// a rewrite has ended.
func (n *Node) logComplete() bool {
	return n.Process.Logs && !(n.Process.Rewrites && parseNote(n.Note).log == unlogged)
}

// logState returns the present state of the log.
//
// A marked node comes back with what its log has. If the log was switched off, the mark comes
// back too, and nothing shows what was granted meanwhile. So a mark that was deleted counts
// until the log is seen to have recorded the deletion.
func (n *Node) logState() logState {
	seen := parseNote(n.Note)
	switch {
	case n.Durable != "" && n.logComplete():
		return logged
	case n.Durable != "", !n.logComplete() && seen.runID == n.Process.RunID && seen.log != unmarked:
		return unlogged
	}
	return unmarked
}

// note describes a process as a hello has seen it.
type note struct {
	runID, replID, received string
	log                     logState
}

func (p *Process) note(log logState) note { return note{p.RunID, p.ReplID, p.Received, log} }

func (n note) String() string {
	return n.runID + " " + n.replID + " " + n.received + " " + string(n.log)
}

func parseNote(text string) note {
	if words := strings.Split(text, " "); len(words) == 4 {
		return note{words[0], words[1], words[2], logState(words[3])}
	}
	return note{log: unmarked}
}
