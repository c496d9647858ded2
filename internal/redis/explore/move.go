package explore

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/nodemodel"
	"example.com/redlock/internal/redis/protocol"
)

// Kind is something that can happen.
type Kind uint8

// The moves. The exported ones are faults.
const (
	come Kind = iota
	hear
	wakeUp
	read
	readStray
	tick
	letGo
	resume
	wait

	// Cancel: a caller gives up waiting.
	Cancel
	// LoseWake: a wake does not arrive.
	LoseWake
	// Reset: a connection breaks. The node may still read the next frame that was written to it.
	Reset
	// Delay: the next timer comes before the messages that are under way.
	Delay
	// Die: a process ends.
	Die
	// Stop: a process stands still until all others have been served.
	Stop
	// Break: an operator marks a holder's lease on all nodes.
	Break
	// Free: an operator deletes the lease that a node has.
	Free
)

type move struct {
	kind                  Kind
	process, node, caller uint8
}

// every lists the moves of the kinds, whether they can happen or not.
func (cfg *Config) every(kinds ...Kind) (moves []move) {
	for _, k := range kinds {
		processes, nodes := cfg.processes(), cfg.Nodes
		switch k {
		case come, letGo, Cancel, Break:
			for i, c := range cfg.Callers {
				moves = append(moves, move{kind: k, process: uint8(c.Process), caller: uint8(i)})
			}
			continue
		case tick, resume, Die, Stop:
			nodes = 1
		case Free:
			processes = 1
		case Delay:
			processes, nodes = 1, 1
		}
		for i := range processes * nodes {
			moves = append(moves, move{kind: k, process: uint8(i % processes), node: uint8(i / processes)})
		}
	}
	return moves
}

func (s *state) runs(process int) bool { return !s.dead[process] && !s.stopped[process] }

func (cfg *Config) caller(s *state, c int) *caller {
	return &s.processes[cfg.Callers[c].Process].callers[c]
}

// can reports whether a move can happen.
func (cfg *Config) can(s *state, m move) bool {
	p, wire, runs := s.processes[m.process], &s.wires[m.process][m.node], s.runs(int(m.process))
	switch m.kind {
	case come:
		return s.came == m.caller && (cfg.giver(int(m.caller)) < 0 || cfg.caller(s, cfg.giver(int(m.caller))).stage == passed)
	case hear:
		return runs && len(wire.answers) > 0 && len(wire.answers) >= len(p.requests[m.node][0].call.Ops)
	case wakeUp, LoseWake:
		return runs && len(wire.wakes) > 0
	case read:
		return len(wire.answers) < len(p.requests[m.node])
	case readStray:
		return wire.stray != nil
	case tick:
		return runs && p.due != 0 && p.due <= s.now
	case letGo:
		return runs && p.callers[m.caller].stage == holds && p.callers[m.caller].ends <= s.now
	case resume:
		return s.stopped[m.process] && cfg.unserved(s) < 0
	case Cancel:
		return runs && p.callers[m.caller].stage == waits
	case Reset:
		return runs && len(p.requests[m.node]) > 0
	case Delay:
		return cfg.nextTimer(s) > s.now
	case Die, Stop:
		return runs && p.due != 0 && int(s.came) == len(cfg.Callers)
	case Break:
		return p.callers[m.caller].stage == holds
	}
	return true
}

// nextTimer is when a process or a holder has something to do, or zero.
func (cfg *Config) nextTimer(s *state) (next monotime.Instant) {
	for i, c := range cfg.Callers {
		for _, at := range []monotime.Instant{s.processes[c.Process].due, cfg.caller(s, i).ends} {
			if s.runs(c.Process) && at != 0 && (next == 0 || at < next) {
				next = at
			}
		}
	}
	return next
}

// apply has a move happen.
func (x *search) apply(s *state, m move) {
	node, wire := int(m.node), &s.wires[m.process][m.node]
	switch m.kind {
	case come:
		x.come(s, m)
	case hear:
		x.hear(s, m, wire)
	case wakeUp:
		x.run(s, m, wire.wakes[0].sum, func(p *machine) { p.client.HandleWake(s.now, node, *wire.wakes[0].Wake) })
		fallthrough
	case LoseWake:
		wire.wakes = wire.wakes[1:]
	case read:
		r := s.processes[m.process].requests[node][len(wire.answers)]
		split := x.Split && nodemodel.Plain(*r.op) && wire.half == nil
		wire.half = x.serve(s, node, r, split, wire.half)
		if !split {
			wire.answers, wire.half = appended(wire.answers, wire.half), nil
		}
	case readStray:
		x.serve(s, node, *wire.stray, false, nil)
		wire.stray = nil
	case tick:
		x.run(s, m, 0, func(p *machine) { p.client.Tick(s.now) })
	case letGo, Cancel:
		x.end(s, m)
	case wait, Delay:
		s.now = x.nextTimer(s)
	case Stop, resume:
		s.stopped[m.process] = m.kind == Stop
	case Reset:
		x.reset(s, m, wire)
	case Die:
		x.die(s, int(m.process))
	case Break:
		op := protocol.Op{Kind: protocol.Break, ID: x.caller(s, int(m.caller)).attempt.ID()}
		if x.Callers[m.caller].Mode == protocol.Shared {
			op.ID = protocol.SharedHolder
		}
		for n := range x.Nodes {
			x.operate(s, n, op)
		}
		s.broken[m.caller] = s.now
	case Free:
		id := x.operate(s, node, protocol.Op{Kind: protocol.Inspect}).Holder
		if id != "" && x.operate(s, node, protocol.Op{Kind: protocol.Break, ID: id, Now: true}).Code == protocol.Done {
			s.freed = true
		}
	}
}

func (x *search) come(s *state, m move) {
	c := int(m.caller)
	r := client.Request{
		Name: name, ID: firstID(c), TTL: ttl, MinValidity: time.Millisecond, Mode: x.Callers[c].Mode, NoWait: x.Callers[c].Tries,
	}
	if giver := x.giver(c); giver >= 0 {
		r.HandleID = x.caller(s, giver).attempt.ID()
	} else if !x.Tie {
		s.behind[c] = x.inQueue(s)
	}
	s.came++
	x.run(s, m, sumOf(r), func(p *machine) {
		a := p.client.NewAttempt(r)
		a.Caller, p.callers[c] = c, caller{attempt: a, stage: waits}
		p.client.Do(s.now, a, client.EventBegin)
	})
}

func (x *search) hear(s *state, m move, w *wire) {
	answers := w.answers[:len(s.processes[m.process].requests[m.node][0].call.Ops)]
	w.answers = w.answers[len(answers):]
	var input sum
	for _, o := range answers {
		input.add(o.sum)
	}
	x.run(s, m, input, func(p *machine) {
		var reply protocol.Reply
		for _, o := range answers {
			reply.Answers, reply.Trailer = append(reply.Answers, o.answer), o.trailer
		}
		if reply.Time != 0 {
			reply.Time += host{x, int(m.process)}.skew()
		}
		p.client.HandleReply(s.now, p.batches[m.node][0], &reply)
		p.batches[m.node] = slices.Delete(p.batches[m.node], 0, 1)
	})
}

// end has a caller end its wait, or its lease.
func (x *search) end(s *state, m move) {
	next, event := done, client.EventRelease
	if m.kind == Cancel {
		event = client.EventCancel
	} else if x.Callers[m.caller].Passes {
		next, event = passing, client.EventMove
	}
	x.run(s, m, 0, func(p *machine) {
		c := &p.callers[m.caller]
		c.stage = next
		p.client.Do(s.now, c.attempt, event)
		c.ends = 0
	})
}

func (x *search) reset(s *state, m move, w *wire) {
	if unread := s.processes[m.process].requests[m.node][len(w.answers):]; len(unread) > 0 && unread[0].op.Kind.Stores() {
		w.stray = &unread[0]
	}
	w.answers, w.half = nil, nil
	x.run(s, m, 0, func(p *machine) {
		for _, f := range p.batches[m.node] {
			p.client.HandleFailure(s.now, f, down, true)
		}
		p.batches[m.node] = nil
	})
}

func (x *search) die(s *state, process int) {
	s.dead[process], s.processes[process], s.wires[process] = true, x.first.processes[process], [maxNodes]wire{}
	for n := range x.Nodes {
		s.servers[n] = s.servers[n].without(process)
	}
}
