package nodemodel

import (
	"fmt"
	"strconv"
	"strings"

	"example.com/redlock/internal/protocol"
)

// process is what a server says of itself, whatever data it has.
type process struct {
	runID string
	// replID2 is, as Redis has it, of the master that the process replaced.
	replID2 string
	// replID is drawn anew at each start and each promotion, and when the replication
	// backlog is freed, which clears replID2.
	replID string
	// received is how many bytes the process was sent as a replica.
	received int64
	// logs tells that it writes a log, from which it comes back, and switched that it was
	// not so from the start.
	logs, switched bool
}

// life is the process in its present term as a master.
func (p process) life() string { return protocol.Life(p.runID, p.replID2) }

// note is what a hello notes of the process.
func (p process) note() string { return fmt.Sprintf("%s %s %d", p.life(), p.replID, p.received) }

// RunID is the random id of the process.
func (n *Node) RunID() string { return n.process.runID }

// Life is the process in its present term as a master.
func (n *Node) Life() string { return n.process.life() }

// Restart puts a new process in the place of the old one. With keep it finds
// the data of the old one.
func (n *Node) Restart(runID string, keep bool) {
	n.process = process{runID: runID, replID: runID, logs: n.process.logs}
	clear(n.listening) // their connections ended with it
	if !keep {
		n.Flush()
	}
}

// Promote makes the process a master anew, after a time as a replica. replID2
// names what it replaced.
func (n *Node) Promote(replID2 string) {
	n.process.replID2 = replID2
	n.process.received++
	n.process.replID += "+"
}

// FreeBacklog is what a server does that has had no replica for a while.
func (n *Node) FreeBacklog() {
	n.process.replID2 = ""
	n.process.replID += "-"
}

// SetReplication makes the process say of its replication what a real one does.
func (n *Node) SetReplication(replID, replID2 string, received int64) {
	n.process.replID, n.process.replID2, n.process.received = replID, replID2, received
}

// SetLog switches the log on or off, from which the process comes back.
func (n *Node) SetLog(on bool) {
	n.process.switched = n.process.switched || on != n.process.logs
	n.process.logs = on
}

// Logs reports whether the node writes a log.
func (n *Node) Logs() bool { return n.process.logs }

// The last word of what is noted of the process.
const (
	notMarked = " 0"
	logged    = " 1" // marked as durable
	unlogged  = " -" // marked as durable, and the log does not have all
)

// notedMark is the last word of what is noted.
func (n *Node) notedMark(keys protocol.Keyspace) string {
	note := n.strings[keys.Process()].Text
	if strings.HasSuffix(note, logged) || strings.HasSuffix(note, unlogged) {
		return note[len(note)-2:]
	}
	return notMarked
}

// wasMarked reports whether the process was marked as durable when it was last greeted. An
// earlier version of ours removes the mark also where the log does not take that in.
func (n *Node) wasMarked(keys protocol.Keyspace) bool {
	return strings.HasPrefix(n.strings[keys.Process()].Text, n.Life()+" ") && n.notedMark(keys) != notMarked
}

// current reads the guard, and whether the process still has the data that it was
// written for: see process.lua.
func (n *Node) current(keys protocol.Keyspace, shown string) (guard protocol.Guard, known, same bool) {
	guard, known = protocol.ParseGuard(shown)
	noted := strings.SplitN(n.strings[keys.Process()].Text, " ", 3)
	var at, had string
	if len(noted) == 3 && noted[0] == guard.Life {
		at = noted[1]
		had, _, _ = strings.Cut(noted[2], " ")
	}
	received := strconv.FormatInt(n.process.received, 10)
	switch {
	case !known:
	case guard.Life == n.Life():
		same = at == "" || at == n.process.replID || had == received
	case n.Life() == n.RunID() && strings.HasPrefix(guard.Life, n.RunID()+"."):
		if same = had == received || had == "" && received == "0"; same {
			guard.Life = n.Life()
		}
	}
	return guard, known, same
}

// mayGrant tells whether a hello has seen the process in its present term as a master, and
// that it writes its log if it is marked as durable. An earlier version of ours notes
// nothing.
func (n *Node) mayGrant(keys protocol.Keyspace) bool {
	note, ok := n.strings[keys.Process()]
	return !ok || strings.HasPrefix(note.Text, n.Life()+" "+n.process.replID+" ") &&
		!strings.HasSuffix(note.Text, unlogged) && (n.process.logs || !strings.HasSuffix(note.Text, logged))
}
