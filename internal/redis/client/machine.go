package client

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// maxRounds bounds the rounds under way. More wait for their turn, so that the nodes are never
// far behind.
const maxRounds = 512

// Host is the process around a Client. It greets the nodes, writes flights, and tells callers.
// Its methods are called within those of the Client, so they must not call it in turn.
type Host interface {
	// Blocked returns why a node gets no guarded operation of this kind now, or nil.
	Blocked(now Instant, node int, k protocol.Kind) *Fault
	// Notify passes on an effect that is for the caller: Won, or one that is declared after it.
	Notify(now Instant, a *Attempt, e Effect)
	// ClockMoved says that a node's clock has moved against ours. If it was not ours that moved,
	// and by is positive, the host is to call Distrust.
	ClockMoved(now Instant, node int, by time.Duration)
	// RolledBack says that a node has older data than it had under that guard. The host is to have
	// it put in quarantine.
	RolledBack(now Instant, node int, guard string)
	// BatchFailed says that a flight has failed as a whole.
	BatchFailed(now Instant, node int, f *Fault)
	// Wall is the time of day in microseconds since 1970.
	Wall() int64
}

// Machine is one process: its attempts, and its links to the nodes. One goroutine at a time may
// use it. After each call the host writes what Take returns, greets the nodes whose link
// WantsGreeting, and has Tick called at Due.
type Machine struct {
	cfg       Config
	host      Host
	links     []Link
	timers    timerHeap
	waiters   waiters
	contested contested

	// rounds is how many are under way. The attempts in ready wait for one.
	rounds int
	ready  queue[*Attempt]
	// pending are events that came up during a step, for after it.
	pending queue[pendingEvent]
	// awaited is how many tasks are waited for.
	awaited int
	// proposed is the last time that Propose has returned.
	proposed uint64
	// closing tells that nothing is taken or extended any more, and shut that nothing is sent.
	closing, shutDown bool

	effects []Effect // room for one step
	blocked []*Fault // room for one Go
}

type pendingEvent struct {
	to *Attempt
	Event
}

// schedulerState is what a Client notes on each of its attempts.
type schedulerState struct {
	heapIndex                          int32 // in the agenda, from 1; 0 if it is not there
	inRound, inLine, hasPlace, polling bool
}

// NewMachine returns a client that has greeted no node yet.
func NewMachine(cfg Config, host Host) *Machine {
	c := &Machine{cfg: cfg, host: host, links: make([]Link, cfg.Nodes), blocked: make([]*Fault, cfg.Nodes), waiters: newWaiters()}
	for i := range c.links {
		c.links[i] = Link{node: i, Clock: NewClockWatch(cfg.MaxTTL, cfg.Drift.Rate), seen: make(map[int]uint64)}
	}
	return c
}

// Link returns the way to a node.
func (c *Machine) Link(node int) *Link { return &c.links[node] }

// NewAttempt returns an attempt that waits for Begin.
func (c *Machine) NewAttempt(r Request) *Attempt { return NewAttempt(&c.cfg, r) }

// Do takes in what a caller wants: Begin, Cancel, Extend, StopRenewal, Release or Move. With
// Timer it has the attempt look at the time.
func (c *Machine) Do(now Instant, a *Attempt, k EventKind) {
	c.step(now, a, &Event{Kind: k, LocalWaiters: k == EventBegin && len(c.waiters.byName[a.req.Name]) > 0})
	if k == EventMove {
		c.dropUnwanted(now, a)
	}
	if c.shutDown {
		c.post(a, Event{Kind: EventShutdown})
	}
	c.settle(now)
}

// Due is when Tick is to be called, or zero.
func (c *Machine) Due() Instant {
	due := c.timers.due()
	for i := range c.links {
		due = monotime.Earlier(due, c.links[i].nextCheck.at)
	}
	return due
}

// Tick does what is due.
func (c *Machine) Tick(now Instant) {
	for i := range c.links {
		if l := &c.links[i]; l.nextCheck.passed(now) {
			c.sweep(now, l)
		}
	}
	for c.settle(now); c.timers.due().Reached(now); c.settle(now) {
		c.step(now, c.timers[0].attempt, &Event{Kind: EventTimer})
	}
}

// Busy reports whether a node owes an answer that is still waited for.
func (c *Machine) Busy() bool { return c.awaited > 0 }

// Close ends all waits and renewals. Releases go on, and leases end in their time.
func (c *Machine) Close(now Instant) {
	c.closing = true
	c.postAll(Event{Kind: EventCancel})
	c.postAll(Event{Kind: EventStopRenewal})
	c.settle(now)
}

// Holders returns the attempts whose lease is held.
func (c *Machine) Holders() (holders []*Attempt) {
	for _, item := range c.timers {
		if item.attempt.Held() {
			holders = append(holders, item.attempt)
		}
	}
	return holders
}

// Shutdown gives up all that is under way, after Close.
func (c *Machine) Shutdown(now Instant) {
	c.shutDown = true
	for i := range c.links {
		c.abandon(now, &c.links[i])
	}
	c.postAll(Event{Kind: EventShutdown})
	c.settle(now)
}

// step moves an attempt on, and carries out its effects.
func (c *Machine) step(now Instant, a *Attempt, ev *Event) {
	beat := a.heartbeatAt
	c.effects = a.Step(now, ev, c.effects[:0])
	if round := a.phase == phaseVoting; round != a.sched.inRound {
		if a.sched.inRound = round; round {
			c.rounds++
		} else {
			c.rounds--
		}
	}
	c.timers.update(a)
	c.updateLines(a, beat)
	var timeout time.Duration
	for i := range c.effects {
		switch e := &c.effects[i]; e.Kind {
		case EffectSend:
			if timeout == 0 {
				timeout = c.Timeout(now, a.req.TTL)
			}
			c.submit(now, task{attempt: a, msg: e.Msg, timeout: timeout})
		case EffectReady:
			c.ready.push(a)
		case EffectWithdrew:
			c.cutOff(a)
		default:
			c.contested.note(now, a, e.Kind)
			c.host.Notify(now, a, *e)
		}
	}
}

func (c *Machine) post(a *Attempt, ev Event) { c.pending.push(pendingEvent{a, ev}) }

func (c *Machine) postAll(ev Event) {
	for _, item := range c.timers {
		c.post(item.attempt, ev)
	}
}

// settle takes in the events that have come up, and begins the rounds that there is room for.
func (c *Machine) settle(now Instant) {
	for {
		for c.pending.len() > 0 {
			p := c.pending.pop()
			c.step(now, p.to, &p.Event)
		}
		if c.ready.len() == 0 || c.rounds >= maxRounds {
			return
		}
		a := c.ready.pop()
		if !a.Queued() {
			continue
		}
		timeout := c.Timeout(now, a.req.TTL)
		for i := range c.links {
			c.blocked[i] = c.bar(now, &c.links[i], a.frame(), timeout)
		}
		crowded := len(c.waiters.byName[a.req.Name]) > 0
		c.step(now, a, &Event{
			Kind: EventStartRound, Blocked: c.blocked, LocalWaiters: crowded, Contested: crowded || c.contested.has(now, a.req.Name),
			CannotSubscribe: c.unheard(now),
		})
	}
}

// quantile returns the k-th smallest, from 0, of what the links say.
func (c *Machine) quantile(k int, of func(*Link) time.Duration) time.Duration {
	values := make([]time.Duration, 0, 16)
	for i := range c.links {
		values = append(values, of(&c.links[i]))
	}
	slices.Sort(values)
	return values[k]
}
