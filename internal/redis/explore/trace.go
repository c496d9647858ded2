package explore

import (
	"fmt"
	"strings"
)

// phrases are formats for a process, a node, a caller and the time.
var phrases = map[Kind]string{
	come: "caller %[3]d comes", letGo: "caller %[3]d lets go", Cancel: "caller %[3]d cancels",
	hear: "process %[1]d hears node %[2]d", wakeUp: "process %[1]d is woken by node %[2]d",
	read: "node %[2]d reads of process %[1]d", readStray: "node %[2]d reads a stray frame of process %[1]d",
	tick: "the timer of process %[1]d fires", wait: "all is quiet until %[4]v", Delay: "nothing arrives until %[4]v",
	LoseWake: "process %[1]d misses a wake of node %[2]d", Reset: "process %[1]d loses its connection to node %[2]d",
	Die: "process %[1]d dies", Stop: "process %[1]d stops", resume: "process %[1]d continues",
	Break: "the lease of caller %[3]d is broken", Free: "the lease on node %[2]d is deleted",
}

// trace tells the path, one move a line.
func (x *search) trace() string {
	var b strings.Builder
	s := x.first
	for _, m := range x.path {
		before := s
		x.apply(&s, m)
		fmt.Fprintf(&b, phrases[m.kind], m.process, m.node, m.caller, s.now.Sub(start))
		if wire := &s.wires[m.process][m.node]; m.kind == read && wire.half != nil {
			b.WriteString(": SET")
		} else if m.kind == read {
			last := len(wire.answers) - 1
			op, a := s.processes[m.process].requests[m.node][last].op, wire.answers[last].answer
			fmt.Fprintf(&b, ": %s id=%.1s%s place=%.1s token=%d: %v queued=%t counter=%d",
				op.Kind.String(), op.ID, op.ID[max(len(op.ID)-2, 0):], op.Place, op.Token, a.Code, a.Queued, a.Counter)
		}
		for c := range x.Callers {
			if x.holds(&s, c) && !x.holds(&before, c) {
				fmt.Fprintf(&b, "; caller %d wins", c)
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}
