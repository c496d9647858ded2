package explore

import (
	"slices"
	"strings"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// clients are what the nodes know the processes by.
var clients = [maxProcesses]string{strings.Repeat("0", 32), strings.Repeat("1", 32), strings.Repeat("2", 32)}

// firstID sorts later callers first, so that only tickets keep them in order.
func firstID(caller int) string { return strings.Repeat("dcba"[caller:caller+1], 24) + "00000000" }

// process is one state of a machine, and what follows from it.
type process struct {
	machine
	fingerprint
	due      monotime.Instant
	finished bool
	// requests has for each node the operations of the batches.
	requests [maxNodes][]request
}

// machine is a client.Machine, and what a program has around it.
type machine struct {
	index int
	// callers are those of the configuration; those of other processes stay zero. They stand before the
	// client, so that a fingerprint numbers the attempts in their order.
	callers []caller
	client  *client.Machine
	batches [][]*client.Batch
	// hurt tells that a connection has broken.
	hurt bool
}

type caller struct {
	attempt *client.Attempt
	// ends is when it lets go of its lease.
	ends  monotime.Instant
	stage stage
}

type stage uint8

const (
	away stage = iota
	waits
	holds
	passing // its lease is being moved out
	passed
	refused
	done
)

// host is the client.Host of all states of a process.
type host struct {
	*search
	index int
}

var down = &client.Fault{Kind: client.FaultDown}

func (h host) Blocked(_ monotime.Instant, node int, _ protocol.Kind) *client.Fault {
	if !h.reaches(h.index, node) {
		return down
	}
	return nil
}

func (h host) Notify(now monotime.Instant, a *client.Attempt, e client.Effect) {
	index := a.Caller.(int)
	switch c := &h.running.callers[index]; e.Kind {
	case client.EffectWon:
		c.stage, c.ends = holds, now.Add(h.Callers[index].Holds)
	case client.EffectLost:
		c.ends = now
	case client.EffectMoved:
		c.stage = passed
	case client.EffectGaveUp:
		c.stage = refused
	}
}

func (h host) ClockMoved(monotime.Instant, int, time.Duration) {
	h.fail("a steady clock is distrusted")
}
func (h host) RolledBack(monotime.Instant, int, string)         { h.fail("a sound counter is distrusted") }
func (h host) BatchFailed(monotime.Instant, int, *client.Fault) { h.running.hurt = true }
func (h host) Wall() int64                                      { return micros(start) }
func (h host) Clocks() monotime.Clocks                          { return clocksAt(h.runningAt) }

// skew is added to the times that the process reads. Messages take no time here, so this is
// what gives a later caller a later ticket.
func (h host) skew() int64 {
	if h.Tie {
		return 0
	}
	return 100 * int64(h.index)
}

func (h host) admit(c *client.Machine, now monotime.Instant, node int) {
	if h.reaches(h.index, node) {
		c.ReadClock(now, node, now, micros(now)+h.skew())
		c.Admit(now, node, client.NodeInfo{Guard: h.guard(node)})
	}
}

func (h host) newProcess() *process {
	c := client.NewMachine(client.Config{
		CheckTransitions: true, NoTidying: true,
		Client: clients[h.index], Keys: keys, Nodes: h.Nodes, Quorum: client.Majority(h.Nodes),
		MaxTTL: ttl, ConnectWait: time.Minute,
	}, h)
	for n := range h.Nodes {
		h.admit(c, start, n)
		c.SetSubscribed(start, n, true)
	}
	return h.processOf(machine{index: h.index, callers: make([]caller, len(h.Callers)), client: c, batches: make([][]*client.Batch, h.Nodes)})
}

// run has the process of a move act, and write what it has to. Each step is computed once, so
// the move and input must stand for all that act depends on.
func (x *search) run(s *state, m move, input sum, act func(*machine)) {
	h, before := host{x, int(m.process)}, s.processes[m.process]
	key := step{before.fingerprint, s.now, input, m}
	after := x.steps[key]
	if after == nil {
		x.running, x.runningAt = x.mirror.clone(before.machine), s.now
		act(&x.running)
		h.write(&x.running, s.now)
		h.retire(&x.running)
		after = h.processOf(x.running)
		x.steps[key] = after
	}
	s.processes[m.process] = after
}

type step struct {
	from  fingerprint
	now   monotime.Instant
	input sum
	move
}

func (h host) write(m *machine, now monotime.Instant) {
	for more := true; more; {
		more = false
		for n := range m.batches {
			if m.client.Link(n).NeedsHello() {
				h.admit(m.client, now, n)
			}
			if f := m.client.NextBatch(now, n); f != nil {
				m.batches[n], more = append(m.batches[n], f), true
			}
		}
	}
}

// finished reports whether all callers of the process have let go, or given up.
func (h host) finished(m *machine) bool {
	for i, c := range m.callers {
		if h.Callers[i].Process == h.index && c.stage < refused {
			return false
		}
	}
	return true
}

// retire gives a process that has nothing more to do a new client. States that differ only in
// its past are one from then on.
func (h host) retire(m *machine) {
	inFlight := slices.ContainsFunc(m.batches, func(f []*client.Batch) bool { return len(f) > 0 })
	if inFlight || m.hurt || m.client.Busy() || !h.finished(m) {
		return
	}
	m.client = h.first.processes[h.index].client
	for i := range m.callers {
		m.callers[i].attempt = nil
	}
}

func (h host) processOf(m machine) *process {
	f := h.mirror.fingerprint(&m)
	if p := h.known[f]; p != nil {
		return p
	}
	p := &process{machine: m, fingerprint: f, due: m.client.Due(), finished: h.finished(&m)}
	for n, batches := range m.batches {
		for _, f := range batches {
			for i := range f.Call.Ops {
				p.requests[n] = append(p.requests[n], newRequest(&f.Call, &f.Call.Ops[i]))
				h.Sent[f.Call.Ops[i].Kind] = true
			}
		}
	}
	h.known[f] = p
	return p
}
