package guard

import (
	"cmp"

	"example.com/redlock/internal/redis/protocol"
)

// Hello introduces a client. It compares the client's configuration with the node's, and
// begins a quarantine where the node may have forgotten something.
func Hello(s Store, h protocol.Hello) (protocol.HelloReply, error) {
	if h.BestEffort {
		return bestEffortHello(s, h)
	}
	h.Nonce = cmp.Or(h.Nonce, "0") // a look needs none, but has to tell of a quarantine
	if err := prepare(s, h); err != nil {
		return protocol.HelloReply{}, err
	}
	type outcome struct {
		reply protocol.HelloReply
		// dispensable tells that nothing but the record of the clock changes.
		dispensable bool
	}
	o, err := update(s, func(n *Node) outcome {
		old := n.State
		reply := n.hello(h)
		if h.Intent == protocol.Look {
			n.State = old
			return outcome{reply: reply}
		}
		dispensable := n.State == old
		n.keepRecord(h, &reply)
		return outcome{reply, dispensable}
	})
	switch {
	case err == nil:
	case o.dispensable:
		o.reply.Record = h.Former
	default:
		return protocol.HelloReply{}, err
	}
	return o.reply, nil
}

// prepare takes the first step of the intents that need two. The second step rests on what is
// read behind the first: the last numbers of protocol 1, or that the log took in the mark's end.
func prepare(s Store, h protocol.Hello) (err error) {
	switch h.Intent {
	case protocol.TakeOver:
		_, err = update(s, (*Node).shutOutFormer)
	case protocol.Unvouch:
		_, err = update(s, func(n *Node) bool { return n.vouch(h.Conf, false) })
	}
	return err
}

// vouch sets or deletes the mark of a durable node. It reports whether it could: the node has
// to vote, and to write a log that takes the change in.
func (n *Node) vouch(conf protocol.Conf, durable bool) bool {
	v := n.view()
	may := v.same && n.standing(conf, v.Guard) == protocol.StandingOK && n.logs()
	if may {
		n.Durable = mark(durable)
	}
	return may
}

func (n *Node) hello(h protocol.Hello) protocol.HelloReply {
	switch h.Intent {
	case protocol.TakeOver:
		n.takeOver(h.Nonce)
	case protocol.Vouch:
		n.vouch(h.Conf, true)
	}
	v, log := n.view(), n.logState()
	r := n.describe(v, log)
	next, left := n.nextGuard(h, v, log)
	if left != "" {
		r.Standing = left
		return r
	}
	if r.Changed = next != v.Guard; r.Changed {
		r.Previous = v.text
		n.beginQuarantine(v, next.Nonce, h.Intent == protocol.Leapt && n.whole(v))
	}
	if h.Intent != protocol.Look && log != parseNote(n.Note).log {
		next.Floor++ // every client has to greet again, to learn whether its trailers must ask for the log
	}
	n.show(next, log)
	r.Guard, r.Record, r.Standing = n.Guard, n.Record, n.standing(h.Conf, next)
	if next.Nonce != "" {
		r.Whole, r.Need, r.Was = n.Quarantine.Kept != "", millis(n.Quarantine.Need), n.Quarantine.Was
	}
	switch {
	case r.Standing == protocol.StandingQuarantined:
		r.Credit, r.Stamp, r.Eviction = n.credit(next.Nonce), n.stamp(next.Nonce), n.eviction(next.Nonce)
	case r.Standing == protocol.StandingOK && r.Changed && h.Intent == protocol.Declare:
		r.Standing = protocol.StandingNew
	}
	return r
}

// nextGuard returns the guard that the node is to show, or the standing of a node that is left alone.
func (n *Node) nextGuard(h protocol.Hello, v view, log logState) (next protocol.Guard, left protocol.Standing) {
	next = v.Guard
	next.Life = n.Process.life()
	named := v.known && (h.Suspect == n.Guard || h.Suspect == v.text)
	durable := v.known && !v.same && v.Nonce == "" && log == logged && n.Process.cameFromLog(parseNote(n.Note))
	switch {
	case next.Life == "", v.text == "" && h.Intent == protocol.Look:
		left = protocol.StandingNew // a replica takes nothing, and the client sees its role
	case v.foreign():
		left = protocol.StandingMismatch
	case durable && h.Intent == protocol.Trust && named:
	case durable && h.Intent != protocol.Suspect:
		if left = protocol.StandingDurable; !h.Conf.Accepts(v.Conf) {
			left = protocol.StandingMismatch
		}
	case h.Intent == protocol.Declare && v.Conf == protocol.NoConf:
		next.Nonce, next.Conf = "", h.Conf.String()
	case !v.same, named && (h.Intent == protocol.Suspect || h.Intent == protocol.Leapt):
		next.Nonce = h.Nonce
	}
	return next, left
}

// standing is that of a node whose guard names its present life.
func (n *Node) standing(conf protocol.Conf, g protocol.Guard) protocol.Standing {
	switch {
	case g.Conf != protocol.NoConf && !conf.Accepts(g.Conf):
		return protocol.StandingMismatch
	case g.Nonce != "" && n.Quarantine.Was != "" && !conf.Matches(g.Conf): // the address tells a node that was left behind
		return protocol.StandingMismatch
	case g.Nonce != "":
		return protocol.StandingQuarantined
	}
	return protocol.StandingOK
}

// describe returns what a reply says of a node that is left alone.
func (n *Node) describe(v view, log logState) protocol.HelloReply {
	p := &n.Process
	return protocol.HelloReply{
		Time: n.Time, Guard: v.text, ByClock: n.ByClock != "", Record: n.Record,
		Durable: log != unmarked, Unlogged: log == unlogged,
		Life: p.life(), RunID: p.RunID, Version: p.Version, Role: p.Role, Master: p.Master, Mode: p.Mode,
		Memory: p.Memory, Term: p.Term,
	}
}

// keepRecord stores the client's record of the clock, if the client knew the one before.
func (n *Node) keepRecord(h protocol.Hello, r *protocol.HelloReply) {
	ours := r.Standing == protocol.StandingOK || r.Standing == protocol.StandingQuarantined
	if ours && !r.Changed && h.Record != "" && h.Former == n.Record {
		n.Record, r.Record = h.Record, h.Record
	}
}
