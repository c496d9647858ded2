package nodemodel

import (
	"strconv"
	"strings"

	"example.com/redlock/internal/protocol"
)

// Hello introduces a client at now, the node's clock in microseconds since
// 1970.
func (n *Node) Hello(h protocol.Hello, now int64) protocol.HelloReply {
	key, life := h.Keys.Guard(), n.Life()
	shown, ok := n.get(key, now)
	reply := protocol.HelloReply{
		Time: now, Life: life, RunID: n.RunID(),
		Version: "7.0.0", Role: "master", Mode: "standalone", MaxMemoryPolicy: "noeviction",
	}
	_, reply.ByClock = n.Field(h.Keys.Tokens(), protocol.ClockField)
	reply.Since = n.since(h.Keys)
	reply.Record = n.clock(h.Keys)
	_, reply.Durable = n.get(h.Keys.Durable(), now)
	reply.Durable = reply.Durable || !n.process.logs && n.wasMarked(h.Keys)
	reply.Unlogged = reply.Durable && !n.process.logs
	guard, known, same := n.current(h.Keys, shown.Text)
	if reply.Guard = shown.Text; known {
		reply.Guard = guard.String()
	}
	next := guard
	accused := ok && shown.Text == h.Suspect
	// A node that was promoted may be behind itself, whatever its disk has.
	// The data of a process that began without a log are from elsewhere.
	durable := known && reply.Durable && n.process.logs && !n.process.switched &&
		guard.Nonce == "" && life == n.RunID() && !strings.HasPrefix(guard.Life+".", life+".")
	switch {
	case durable && h.Intent == protocol.Trust && accused:
		next.Life = life
	case durable && h.Intent != protocol.Suspect:
		reply.Standing = protocol.StandingDurable
		if !h.Conf.Accepts(guard.Conf) {
			reply.Standing = protocol.StandingMismatch
		}
		return reply
	case !ok && h.Intent == protocol.Look:
		reply.Standing = protocol.StandingNew
		return reply
	case ok && !known:
		reply.Standing = protocol.StandingMismatch
		return reply
	case h.Intent == protocol.Declare && (!ok || guard.Conf == protocol.NoConf):
		next = protocol.Guard{Life: life, Conf: h.Conf.String()}
	case !ok:
		next = protocol.Guard{Life: life, Nonce: h.Nonce, Conf: protocol.NoConf}
	case !same, (h.Intent == protocol.Suspect || h.Intent == protocol.Leapt) && accused:
		next.Life, next.Nonce = life, h.Nonce
	}
	if next != guard {
		reply.Changed, reply.Previous, reply.Guard = true, reply.Guard, next.String()
		reply.Record = "" // perhaps it is another clock by now
	}
	reply.Standing = standing(h, next, reply.Changed)
	whole := n.kept(h.Keys)
	if reply.Changed {
		whole = h.Intent == protocol.Leapt && same && (whole || guard.Nonce == "")
	}
	var need string
	if guard.Nonce != "" && next.Nonce != "" {
		need = n.carryOver(h.Keys, &reply)
	}
	if h.Intent != protocol.Look {
		n.take(h, &reply, next, need, whole)
	}
	if reply.Standing == protocol.StandingQuarantined {
		reply.Credit = n.credit(h.Keys, next.Nonce)
	}
	reply.Kept = next.Nonce != "" && whole
	return reply
}

// standing is that of a node which shows the guard now. changed tells that it did not before.
func standing(h protocol.Hello, guard protocol.Guard, changed bool) protocol.Standing {
	switch {
	case guard.Conf != protocol.NoConf && !h.Conf.Accepts(guard.Conf):
		return protocol.StandingMismatch
	case guard.Nonce != "":
		return protocol.StandingQuarantined
	case changed && h.Intent == protocol.Declare:
		return protocol.StandingNew
	}
	return protocol.StandingOK
}

// carryOver returns what a change of configuration asks for: it holds for the next
// process, too.
func (n *Node) carryOver(keys protocol.Keyspace, reply *protocol.HelloReply) (need string) {
	need, _ = n.Field(keys.Quarantine(), needField)
	reply.Was, _ = n.Field(keys.Quarantine(), wasField)
	if number, ok := protocol.ParseNumber(need); ok {
		reply.Need = int64(number)
	}
	return need
}

// take stores what a hello that is no look has come to.
func (n *Node) take(h protocol.Hello, reply *protocol.HelloReply, next protocol.Guard, need string, whole bool) {
	if reply.Standing == protocol.StandingOK && n.process.logs {
		n.vouch(h, reply)
	}
	if next.Life == n.Life() {
		mark := notMarked
		if reply.Unlogged {
			mark = unlogged
		} else if reply.Durable {
			mark = logged
		}
		n.Set(h.Keys.Guard(), Value{Text: reply.Guard})
		n.Set(h.Keys.Process(), Value{Text: n.process.note() + mark})
	}
	if reply.Changed {
		n.Delete(h.Keys.Quarantine())
		n.Delete(h.Keys.Clock())
		if next.Nonce != "" {
			n.setCredit(h.Keys, next.Nonce, 0)
			n.setIf(h.Keys, needField, need)
			n.setIf(h.Keys, wasField, reply.Was)
			if whole {
				n.SetField(h.Keys.Quarantine(), keptField, "1")
			}
		}
	} else if h.Record != "" && h.Former == reply.Record &&
		(reply.Standing == protocol.StandingOK || reply.Standing == protocol.StandingQuarantined) {
		n.Set(h.Keys.Clock(), Value{Text: h.Record})
		reply.Record = h.Record
	}
}

// vouch marks the node as durable, or takes that back, if it writes a log that takes it in.
func (n *Node) vouch(h protocol.Hello, reply *protocol.HelloReply) {
	switch h.Intent {
	case protocol.Vouch:
		n.Set(h.Keys.Durable(), Value{Text: "1"})
		reply.Durable = true
	case protocol.Unvouch:
		n.Delete(h.Keys.Durable())
		reply.Durable = false
	}
}

// Watch takes in how long a client has watched a quarantine, and lifts it if the
// client wants that and it has lasted long enough.
func (n *Node) Watch(w protocol.Watch, now int64) protocol.WatchReply {
	reply := protocol.WatchReply{Time: now}
	shown, _ := n.get(w.Keys.Guard(), now)
	guard, ok := protocol.ParseGuard(shown.Text)
	if !ok || shown.Text != w.Guard || guard.Nonce == "" || guard.Life != n.Life() {
		return reply
	}
	reply.Known, reply.Credit = true, n.credit(w.Keys, guard.Nonce)
	if w.Credit > reply.Credit {
		reply.Credit = w.Credit
		n.setCredit(w.Keys, guard.Nonce, w.Credit)
	}
	if _, fenced := n.Field(w.Keys.Quarantine(), wasField); w.Lift && reply.Credit >= w.Need && !fenced {
		n.lift(w, guard, now)
		reply.Lifted = true
	}
	return reply
}

// lift ends a quarantine. The counters are begun anew above the floor: what is
// left of them may be old.
func (n *Node) lift(w protocol.Watch, guard protocol.Guard, now int64) {
	tokens := w.Keys.Tokens()
	if !n.kept(w.Keys) {
		n.Delete(tokens)
		n.SetField(tokens, protocol.FloorField, format(w.Floor))
		n.SetField(tokens, protocol.SinceField, strconv.FormatInt(now, 10))
		if w.ByClock {
			n.SetField(tokens, protocol.ClockField, "1")
		}
	}
	n.Delete(w.Keys.Quarantine())
	if guard.Conf == protocol.NoConf {
		guard.Conf = w.Conf
	}
	n.Set(w.Keys.Guard(), Value{Text: protocol.Guard{Life: guard.Life, Conf: guard.Conf}.String()})
}

// since is when the counters began anew, 0 for never.
func (n *Node) since(keys protocol.Keyspace) int64 {
	text, _ := n.Field(keys.Tokens(), protocol.SinceField)
	since, ok := protocol.ParseNumber(text)
	if !ok {
		return 0
	}
	return int64(since)
}

// clock is what is kept of the node's clock, empty for nothing.
func (n *Node) clock(keys protocol.Keyspace) string { return n.strings[keys.Clock()].Text }

// kept reports whether the counters are known to have forgotten nothing.
func (n *Node) kept(keys protocol.Keyspace) bool {
	text, _ := n.Field(keys.Quarantine(), keptField)
	return text == "1"
}

// credit is what the quarantine nonce has.
func (n *Node) credit(keys protocol.Keyspace, nonce string) int64 {
	if of, _ := n.Field(keys.Quarantine(), "nonce"); of != nonce {
		return 0
	}
	text, _ := n.Field(keys.Quarantine(), "credit")
	credit, _ := protocol.ParseNumber(text)
	return int64(credit)
}

func (n *Node) setCredit(keys protocol.Keyspace, nonce string, credit int64) {
	n.SetField(keys.Quarantine(), "nonce", nonce)
	n.SetField(keys.Quarantine(), "credit", strconv.FormatInt(credit, 10))
}

// Tokens returns the largest number given out under any name.
func (n *Node) Tokens(t protocol.Tokens, now int64) protocol.TokensReply {
	shown, _ := n.get(t.Keys.Guard(), now)
	reply := protocol.TokensReply{Time: now, Voting: shown.Text == t.Guard && n.votes(t.Guard)}
	reply.Highest, reply.ByClock = n.highest(t.Keys)
	return reply
}

// highest is the largest number given out, and whether the counters rest on the
// clock.
func (n *Node) highest(keys protocol.Keyspace) (highest uint64, byClock bool) {
	for field, text := range n.hashes[keys.Tokens()] {
		if number, ok := protocol.ParseNumber(text); ok && field != protocol.ClockField && field != protocol.SinceField {
			highest = max(highest, number)
		}
	}
	_, byClock = n.Field(keys.Tokens(), protocol.ClockField)
	return highest, byClock
}
