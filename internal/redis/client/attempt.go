package client

import (
	"fmt"
	"strconv"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// phase is where an attempt stands.
type phase uint8

const (
	phaseReady     phase = iota // waits for Go
	phaseVoting                 // a round is open
	phaseJudging                // the round is lost or only probes, and the nodes tell who has the name
	phaseBackoff                // until the next round
	phaseWaiting                // in line, until it is woken
	phaseHolding                // the lease is held
	phaseMoving                 // it is held, and is moved out once nothing is under way
	phaseLost                   // it has ended by itself
	phaseReleasing              // too few nodes have confirmed the release so far
	phaseLeaving                // cancelled in line, and nodes owe answers
	phaseDone                   // only releases may be under way
)

// Attempt is one caller on all nodes: rounds, a place in line between them, the lease, and its
// release. One goroutine at a time may use it.
type Attempt struct {
	// Caller is for the one who runs the attempt.
	Caller any

	cfg   *Config
	req   Request
	nodes []nodeState
	// effects is what the step under way returns.
	effects []Effect

	id    string // of the present round, and then of the lease
	token uint64 // zero until the first frame of the round leaves
	// highest is the highest number that a node has told of.
	highest uint64
	// seq counts rounds, renewals and the release. The last of them began at begun.
	seq       int
	startedAt Instant
	// validUntil is the end of the validity.
	validUntil Instant
	// timerAt ends a pause, or begins a renewal.
	timerAt Instant
	// unanswered is how many asks have had no outcome yet.
	unanswered      int
	staleKeys       []staleKey
	releaseDeadline deadline
	sched           schedulerState

	retryState
	lineState

	phase    phase
	ending   Ending
	renewing bool
	byClock  bool
	// tampered tells that a node has shown the lease broken or deleted, since a quorum last extended it.
	tampered bool
}

// nodeState is an attempt at one node.
type nodeState struct {
	Outcome
	// highestBefore is the node's highest number before our key stood. counted is the number that it
	// has counted while our key stood, and raised the last that it was asked to count.
	highestBefore, counted, askedToCount uint64
	// validUntil is when the node's part in the validity ends, zero while it has none. expires is the
	// earliest that the lease can end there by itself.
	validUntil, earliestExpiry Instant
	// newestSent is when the newest request was sent whose answer tells of the lease.
	newestSent Instant
	// unackedSince is since when the node owes the answer to something that takes, or zero.
	unackedSince Instant
	// latestExpiry is when the node has nothing of ours any more, whatever became of releases.
	latestExpiry Instant
	// restart is the Event.Restart under which it last granted or extended.
	restart string
	nodeLineState

	status nodeStatus
	key    keyState
	// held tells that the node has the lease, as far as is known. broken tells that it refuses
	// extensions, and kept that it keeps the name for somebody else.
	held, broken, kept bool
	// woke tells that it has said, since the last round, that it is our turn.
	woke bool
	// inspected tells that it was asked who has the name, in the present turn.
	inspected bool
}

// nodeStatus is what a node has made of the present turn.
type nodeStatus uint8

const (
	statusPending nodeStatus = iota // no outcome yet
	statusOK                        // it did what was asked
	statusFailed                    // it did not, or that is unknown
	statusMissing                   // it does not have the lease
)

// keyState says whether a node has a key with the present id.
type keyState uint8

const (
	keyAbsent   keyState = iota // nothing was sent, or it was released
	keyRefused                  // the frame was refused, and is undone all the same
	keyPossible                 // it has, or may have
)

// NewAttempt returns an attempt that waits for Begin.
func NewAttempt(cfg *Config, r Request) *Attempt {
	return &Attempt{cfg: cfg, req: r, id: r.ID, nodes: make([]nodeState, cfg.Nodes)}
}

// Step takes in what happened at now, and appends to effects what is to be done about it.
func (a *Attempt) Step(now Instant, ev *Event, effects []Effect) []Effect {
	a.effects = effects
	a.checkEnd(now) // nothing counts after the end: a rival may have held the name since
	switch ev.Kind {
	case EventBegin:
		a.begin(now, ev.LocalWaiters)
	case EventStartRound:
		a.cannotSubscribe = ev.CannotSubscribe
		if ev.LocalWaiters && a.seq == 0 && a.place == "" && a.mayStand(now) { // a line has formed since Begin
			a.stand(now)
		} else {
			a.beginRound(now, ev.Blocked, ev.Contested)
		}
	case EventAnswered, EventFailed:
		a.hear(now, ev)
	case EventDistrusted:
		a.distrust(now, ev.Node)
	case EventWoken, EventReenter, EventFirstInProcess, EventLineUnreachable, EventUnsubscribed:
		a.stepLine(now, ev)
	case EventTimer:
		a.tick(now)
	case EventCancel:
		a.cancel()
	case EventExtend:
		a.renew(now)
	case EventStopRenewal:
		a.stopRenewal()
	case EventRelease:
		a.release(now)
	case EventMove:
		a.move()
	case EventShutdown:
		a.released(EndingUnconfirmed)
	}
	a.checkIdle(now)
	effects, a.effects = a.effects, nil
	return effects
}

// hear takes in the outcome of an ask.
func (a *Attempt) hear(now Instant, ev *Event) {
	if !ev.AfterFailure {
		a.unanswered--
	}
	l := &a.nodes[ev.Msg.Node]
	if ev.Kind == EventAnswered && ev.Msg.Kind.Stores() && ev.Msg.ID == a.id && ev.Sent == l.unackedSince {
		l.unackedSince = 0
	}
	switch ev.Msg.Kind {
	case protocol.Acquire, protocol.Replace:
		a.voted(now, l, ev)
	case protocol.Raise:
		a.raised(now, l, ev)
	case protocol.Enter:
		a.entered(now, l, ev)
	case protocol.Extend, protocol.Join:
		a.renewed(now, l, ev)
	case protocol.Release:
		a.freed(now, l, ev)
		a.explained(now, l, ev)
	case protocol.Inspect:
		a.explainedLoss(now, l, ev)
	case protocol.Probe, protocol.Recall:
		a.explained(now, l, ev)
	}
}

// Due is when the attempt wants a Timer, or zero.
func (a *Attempt) Due() Instant {
	due := monotime.Earlier(a.timerAt, a.lineDue())
	switch a.phase {
	case phaseHolding, phaseMoving:
		return monotime.Earlier(due, a.validUntil)
	case phaseReleasing:
		return a.releaseDeadline.at
	}
	return due
}

func (a *Attempt) tick(now Instant) {
	if a.timerAt.Reached(now) {
		a.timerAt = 0
		switch a.phase {
		case phaseBackoff:
			a.endPause()
		case phaseHolding:
			a.renew(now)
		}
	}
	if a.phase == phaseReleasing && a.releaseDeadline.passed(now) {
		a.released(EndingUnconfirmed)
	}
	a.tickLine(now)
}

// Proposer makes the numbers of attempts.
type Proposer interface {
	// Propose returns the nodes' time in microseconds, and the highest number that is known of
	// the name's shard.
	Propose(now Instant, name string) (micros, highest uint64)
}

// Wants reports whether ask, which has not been written, still serves a purpose.
func (a *Attempt) Wants(now Instant, ask *Message) bool {
	current := ask.Seq == a.seq
	switch ask.Kind {
	case protocol.Acquire, protocol.Replace: // a late grant is one node more for the lease
		return current && a.phase == phaseVoting || a.phase == phaseHolding && ask.ID == a.id
	case protocol.Raise:
		return current && a.phase == phaseVoting
	case protocol.Extend:
		return current && a.phase == phaseHolding
	case protocol.Join:
		return current && a.lasts()
	case protocol.Enter:
		return a.inLine
	case protocol.Inspect:
		return a.phase == phaseReleasing
	case protocol.Probe, protocol.Recall:
		return current && a.phase == phaseJudging
	}
	return a.owes(now, ask)
}

// BuildOp returns the operation for an ask that is wanted, and is written now. The caller sets
// its Expires.
func (a *Attempt) BuildOp(now Instant, ask *Message, p Proposer) protocol.Op {
	a.draw(now, ask.Kind, p)
	op := protocol.Op{
		Kind: ask.Kind, Mode: a.req.Mode, Name: a.req.Name, ID: ask.ID, Owner: a.req.Owner,
		TTL: a.req.TTL.Milliseconds(),
	}
	l := &a.nodes[ask.Node]
	switch ask.Kind {
	case protocol.Acquire, protocol.Replace, protocol.Join:
		op.Token, op.Place, l.askedToCount = a.token, a.place, a.token
		l.key, l.unackedSince = keyPossible, monotime.Earlier(l.unackedSince, now)
		l.outlast(now, a.req.TTL)
		if ask.Kind == protocol.Replace {
			op.ID, op.NewID = a.req.FormerID, ask.ID
		}
	case protocol.Raise:
		op.Token = ask.Token
	case protocol.Extend:
		l.outlast(now, a.req.TTL)
	case protocol.Enter:
		op.Place, op.Ticket, l.mayHavePlace, l.enterQueued = a.place, a.ticket, true, false
		l.outlast(now, protocol.LineLife*time.Millisecond)
	case protocol.Release:
		if ask.Leave && !a.inLine {
			op.Place = a.place
		}
	}
	return op
}

// draw makes the number of a round, and the ticket, when they are first written. Before that no
// node's clock may be known.
func (a *Attempt) draw(now Instant, k protocol.Kind, p Proposer) {
	switch {
	case k.Stores() && a.token == 0:
		micros, highest := p.Propose(now, a.req.Name)
		a.token = min(max(micros, highest+1, a.highest+1), protocol.MaxExact-1)
	case k == protocol.Enter && a.ticket == 0:
		a.ticket, _ = p.Propose(now, a.req.Name)
	}
}

// beginTurn has every node owe an outcome.
func (a *Attempt) beginTurn(now Instant) {
	a.seq++
	a.startedAt, a.timerAt = now, 0
	for i := range a.nodes {
		a.nodes[i].status, a.nodes[i].inspected = statusPending, false
	}
}

// ask asks a node about the present id.
func (a *Attempt) ask(node int, k protocol.Kind) { a.send(Message{Kind: k, Node: node, ID: a.id}) }

func (a *Attempt) send(ask Message) {
	ask.Seq = a.seq
	a.unanswered++
	a.effects = append(a.effects, Effect{EffectSend, ask})
}

func (a *Attempt) tell(k EffectKind) { a.effects = append(a.effects, Effect{Kind: k}) }

// count is how many nodes are so.
func (a *Attempt) count(is func(*nodeState) bool) int {
	n := 0
	for i := range a.nodes {
		if is(&a.nodes[i]) {
			n++
		}
	}
	return n
}

func (a *Attempt) parts(p nodeStatus) int {
	return a.count(func(l *nodeState) bool { return l.status == p })
}

// serial is the end of the first id, counted on by the turns.
func (a *Attempt) serial() uint32 {
	first, _ := strconv.ParseUint(a.req.ID[protocol.WaiterDigits:], 16, 32)
	return uint32(first) + uint32(a.seq)
}

// freshID returns an id that no round before had.
func (a *Attempt) freshID() string { return fmt.Sprintf("%s%08x", a.waiter(), a.serial()) }

// dice returns a number for jitter, another in each turn (the mixer of SplitMix64).
func (a *Attempt) dice() uint64 {
	x := (uint64(a.serial()) + 1) * 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Request returns what the caller asked for.
func (a *Attempt) Request() *Request { return &a.req }

// ID is what the nodes know the lease by.
func (a *Attempt) ID() string { return a.id }

// Token is the token of a lease that was won.
func (a *Attempt) Token() uint64 { return a.token }

// ByClock reports whether the order of the token rests on the clock of a node.
func (a *Attempt) ByClock() bool { return a.byClock }

// StartedAt is when the last round, renewal or release began.
func (a *Attempt) StartedAt() Instant { return a.startedAt }

// Held reports whether the lease was held at the last step, and is not being moved out.
func (a *Attempt) Held() bool { return a.phase == phaseHolding }

// Queued reports whether the attempt waits for Go.
func (a *Attempt) Queued() bool { return a.phase == phaseReady }
