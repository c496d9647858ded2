package quorum

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/answer"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// phase is where an attempt stands.
type phase uint8

const (
	voting    phase = iota // the round is open
	waiting                // in line
	undoing                // lost: votes are being given back
	holding                // won: this is a lease
	ended                  // the lease has ended by itself
	releasing              // the lease is being, or has been, given back
	moving                 // the lease lasts, and Handle waits for what is under way
	moved                  // the lease was moved out by Handle
)

// attempt is one random id on all nodes: first a round, or a place in line, then, if
// that is won, a lease. Operations on one node follow each other: the next leaves after the
// answer, or the silence, of the one before. The methods that peers call move
// it on; nothing in it waits.
type attempt struct {
	backend *Backend
	req     backend.Request
	id      string
	begun   core.Instant
	leaps   uint64 // of backend.leaps, those that are known

	mu      sync.Mutex
	phase   phase
	timeout time.Duration // of one node; follows what the nodes need
	lanes   []lane
	round   *core.Round
	// settled is closed when the round is won, or is lost and has heard enough
	// to say why.
	settled chan struct{}
	told    bool // settled is closed
	// keepsVotes: it takes over the lease of a handle, and nothing is released until that is
	// known to be lost. Whoever has the handle was told a time until which nobody else has
	// the name.
	keepsVotes bool
	place      *place // in line, nil for one that does not stand there
	lease
	release
	// after is what to do once the lock is released: calls into foreign code.
	after []func()
}

// lane is an attempt at one node.
type lane struct {
	// task is the operation under way, nil if the node owes nothing.
	task *task
	// next wait for task to end.
	next []*task
	// touched: an operation that takes was sent, so the node may have our key, or our place in
	// line, which it would hand the name to.
	touched bool
	// freed: the node has answered since that it does not.
	freed bool
	// dead are earlier ids of the place that the node may still have, until it has answered
	// a release of them.
	dead []string
	// ends is by when, in any case, the node has nothing of ours any more.
	ends core.Instant
	vote backend.Vote
}

func (b *Backend) newAttempt(r backend.Request, id string) *attempt {
	a := &attempt{
		backend: b, req: r, id: id,
		timeout: b.timeout(r.TTL), begun: b.clock.Now(), leaps: b.leaps.Load(),
		lanes:   make([]lane, len(b.peers)),
		settled: make(chan struct{}),
	}
	for i, p := range b.peers {
		a.lanes[i].vote = backend.Vote{Node: p.node.Name(), Outcome: backend.OutcomeUnasked}
	}
	return a
}

// start asks all nodes for their votes, with the operation first.
func (b *Backend) start(r backend.Request, id string, first protocol.Op) *attempt {
	a := b.newAttempt(r, id)
	a.round = core.NewRound(core.RoundConfig{
		Nodes: len(b.peers), Quorum: b.cfg.Quorum, TTL: r.TTL, MinValidity: leastValidity(r), Drift: b.drift(),
	})
	a.mu.Lock()
	defer a.unlock()
	a.keepsVotes = first.Kind == protocol.Replace
	for i := range b.peers {
		if a.phase == voting {
			a.send(i, first)
		} else {
			// Nodes that cannot be reached, or do not vote, have decided it. This one
			// may have forgotten meanwhile, and its quarantine should not wait for
			// theirs to end. If it does not vote either, that belongs to the verdict.
			t := &task{op: first, lane: i, timeout: a.timeout}
			if err := b.peers[i].lookAgainUnasked(t); err != nil {
				a.noteNoVote(t, err, a.begun)
			}
		}
	}
	return a
}

// timeout is how long to wait for one node in an attempt with this TTL: for longer where a
// quorum is far away, or busy, or nobody could ever lock there.
func (b *Backend) timeout(ttl time.Duration) time.Duration {
	needs := make([]time.Duration, len(b.peers))
	for i, p := range b.peers {
		needs[i] = time.Duration(p.needs.Load())
	}
	slices.Sort(needs)
	return b.cfg.timeout(ttl, needs[b.cfg.Quorum-1])
}

func (b *Backend) drift() core.Drift {
	return core.Drift{Rate: b.cfg.DriftRate, Floor: b.cfg.DriftFloor}
}

// send has op carried out at node i, after what is under way there.
func (a *attempt) send(i int, op protocol.Op) {
	a.enqueue(&task{
		op: op, sink: a, lane: i,
		timeout: a.timeout, until: a.backend.clock.Now().Add(undoFor),
	})
}

// enqueue has t carried out after what is under way at its node, or waits to be. It
// takes the place of what asks for the same and has not left.
func (a *attempt) enqueue(t *task) {
	l := &a.lanes[t.lane]
	same := func(other *task) bool { return other.op.Kind == t.op.Kind && other.op.ID == t.op.ID }
	if i := slices.IndexFunc(l.next, same); i >= 0 {
		l.next[i] = t
	} else {
		l.next = append(l.next, t)
	}
	a.clearWay(t.lane)
	a.proceed(t.lane)
}

// clearWay deals with the operation under way at node i if it still waits to be written, behind
// a crowd. One that nobody wants any more is dropped. A vote that an extension waits for leaves
// the crowd behind: a node has nothing to extend before.
func (a *attempt) clearWay(i int) {
	l := &a.lanes[i]
	if l.task == nil || l.task.left {
		return
	}
	if a.wants(l.task.op) {
		extends := func(t *task) bool { return t.op.Kind == protocol.Extend }
		if l.task.op.Kind != protocol.Acquire || l.task.hurries || !slices.ContainsFunc(l.next, extends) {
			return
		}
		l.next = slices.Insert(l.next, 0, &task{op: l.task.op, sink: a, lane: i, timeout: a.timeout, hurries: true})
	}
	l.task.dropped = true
	defer a.end(i)()
	a.proceed(i)
	a.clearWay(i) // what followed may not be wanted either
}

func (a *attempt) submit(t *task) {
	a.lanes[t.lane].task = t
	a.backend.begun()
	if err := a.backend.peers[t.lane].submit(t); err != nil {
		ended := a.end(t.lane)
		a.failed(t, err, false, a.backend.clock.Now(), false)
		a.proceed(t.lane)
		ended()
	}
}

// end notes that the operation under way at node i is over. The function it
// returns is to be called when what follows from that has begun: Close must not
// find the backend idle in between.
func (a *attempt) end(i int) func() {
	a.lanes[i].task = nil
	return a.backend.ended
}

// proceed sends what waited for the operation that is over at node i.
func (a *attempt) proceed(i int) {
	for l := &a.lanes[i]; l.task == nil && len(l.next) > 0; {
		t := l.next[0]
		l.next = l.next[1:]
		if t.op.Kind == protocol.Release && !l.touched {
			a.count(i, confirmed) // what was to be released never left
		} else {
			a.submit(t)
		}
	}
	a.tellIdle()
}

// depart is told that t is about to be written. What takes is no longer wanted
// once the attempt is past it: then it never was sent.
func (a *attempt) depart(t *task) bool {
	a.mu.Lock()
	defer a.unlock()
	l := &a.lanes[t.lane]
	now := a.backend.clock.Now()
	if t.dropped || !a.wants(t.op) {
		t.settled = true
		if l.task == t {
			defer a.end(t.lane)()
			a.failed(t, errUnwanted, false, now, false)
			a.proceed(t.lane)
		}
		return false
	}
	t.left = true
	if t.guarded() {
		l.touched, l.freed, l.ends = true, false, now.Add(undoFor+a.longest())
	}
	switch {
	case t.op.Place.Beat == 0:
	case a.phase == waiting:
		number, _ := a.place.Own(t.op.ID)
		a.stepLine(now, core.LineEvent{Kind: core.Left, Node: t.lane, Attempt: number, Beat: t.op.Place.Beat, Sent: now})
	default: // what gives back would enter a waiter that is gone
		t.op = a.releaseOf(t.op.ID)
	}
	return true
}

// longest is for how long a node may keep something for the attempt after it was asked:
// the lease, or a place in line and then what is handed over.
func (a *attempt) longest() time.Duration {
	if a.phase == waiting {
		return lineTimes.Life + max(lineTimes.Assign, a.req.TTL)
	}
	return a.req.TTL
}

// wants reports whether op still serves a purpose.
func (a *attempt) wants(op protocol.Op) bool {
	switch op.Kind {
	case protocol.Acquire, protocol.Replace:
		// A late grant is still a node more; and a lost round may need the answer to
		// know who holds the name.
		return a.phase == voting || a.phase == holding || !a.told
	case protocol.Raise:
		return a.phase == voting || a.phase == waiting && op.ID == a.id
	case protocol.Wait:
		return a.phase == waiting
	case protocol.Extend, protocol.Join:
		return a.phase == holding
	}
	return true
}

var (
	errUnwanted = errors.New("no longer wanted")
	errLeapt    = error(&backend.ClockError{Reason: backend.ClockAhead})
)

// answer takes in a node's answer.
func (a *attempt) answer(t *task, ans protocol.Answer, at core.Instant) {
	a.mu.Lock()
	defer a.unlock()
	late := a.lanes[t.lane].task != t
	if !late {
		defer a.end(t.lane)()
	}
	if p := a.backend.peers[t.lane]; t.guarded() && p.leaptSince(t.sent) { // another call has just noticed
		if !late {
			a.failed(t, errLeapt, true, at, true)
			a.proceed(t.lane)
		}
		return
	}
	if ans.Token != 0 && (t.op.Kind == protocol.Acquire || t.op.Kind == protocol.Wait || t.op.Kind == protocol.Replace) {
		a.backend.saw(ans.Token)
	}
	switch t.op.Kind {
	case protocol.Acquire, protocol.Replace:
		a.voted(t, ans, at)
	case protocol.Wait:
		a.placed(t, ans, at)
	case protocol.Raise:
		a.raised(t, ans.Code == protocol.Done, at)
	case protocol.Extend, protocol.Join:
		a.renewed(t, ans, at)
	case protocol.Release:
		a.freed(t, ans, at)
	}
	a.clearDead(t.lane, ans)
	a.proceed(t.lane)
}

// fail takes in that a node did not answer.
func (a *attempt) fail(t *task, err error, sent bool, at core.Instant) {
	a.mu.Lock()
	defer a.unlock()
	if a.lanes[t.lane].task != t {
		// Told before. But a release that was silent may have been lost with the
		// connection that carried it.
		if t.op.Kind == protocol.Release {
			a.repeatRelease(t)
		}
		return
	}
	defer a.end(t.lane)()
	a.failed(t, err, sent, at, true)
	a.proceed(t.lane)
}

// failed moves the attempt on after an operation without an answer. queued tells
// that the peer had taken it.
func (a *attempt) failed(t *task, err error, sent bool, at core.Instant, queued bool) {
	switch t.op.Kind {
	case protocol.Acquire, protocol.Replace:
		a.notVoted(t, err, sent, at)
	case protocol.Wait:
		a.notPlaced(t, err, at)
	case protocol.Raise:
		a.raised(t, false, at)
	case protocol.Extend, protocol.Join:
		a.notRenewed(t, err, at)
	case protocol.Release:
		a.notFreed(t, err, queued, at)
	}
}

// voted takes in the answer to the request for a vote.
func (a *attempt) voted(t *task, ans protocol.Answer, at core.Instant) {
	l := &a.lanes[t.lane]
	l.vote = vote(l.vote.Node, ans, at.Sub(t.sent))
	l.freed = ans.Code != protocol.Granted
	a.byClock = a.byClock || ans.ByClock
	if a.phase == voting || a.phase == undoing {
		a.step(at, answer.Vote(ans, t.lane, t.sent))
		return
	}
	if ans.Code != protocol.Granted {
		return
	}
	// A grant that came after the decision is one node more for a lease that
	// lives, and has to go with one that does not.
	switch a.phase {
	case holding:
		a.holding.Ack(at, t.lane, t.sent, a.req.TTL)
		a.rearm()
	case releasing, ended:
		a.send(t.lane, a.releaseOf(a.id))
	}
}

// noteNoVote notes why a node gave no vote.
func (a *attempt) noteNoVote(t *task, err error, at core.Instant) {
	l := &a.lanes[t.lane]
	l.vote = backend.Vote{Node: l.vote.Node, Outcome: backend.OutcomeFailed, Err: err}
	var q *quarantinedError
	switch {
	case err == nil:
		l.vote.Outcome = backend.OutcomeSilent
	case err == errUnwanted:
		l.vote.Outcome, l.vote.Err = backend.OutcomeUnasked, nil
	case err == errDeaf:
		l.vote.Outcome = backend.OutcomeUnasked
	case errors.As(err, &q):
		l.vote.Outcome, l.vote.Remaining = backend.OutcomeQuarantined, q.left
	}
	if t.sent != 0 {
		l.vote.Took = at.Sub(t.sent)
	}
}

func (a *attempt) notVoted(t *task, err error, sent bool, at core.Instant) {
	a.noteNoVote(t, err, at)
	if a.phase == voting || a.phase == undoing {
		a.step(at, answer.NoVote(t.lane, sent))
	}
	if a.phase == voting && errors.Is(err, backend.ErrMismatch) {
		// Somebody runs these nodes under another configuration: the quorums of
		// his clients and ours need not share a node.
		a.apply(append([]core.Effect(nil), a.round.GiveUp()...))
	}
}

// raised takes in the outcome of a raise.
func (a *attempt) raised(t *task, ok bool, at core.Instant) {
	switch a.phase {
	case voting, undoing:
		if a.round != nil {
			a.step(at, answer.Raise(t.lane, ok))
		}
	case waiting:
		ev := a.notInLine(t)
		if ok {
			ev.Kind = core.LiftedTo
		}
		a.stepLine(at, ev)
	}
}

// step moves the round on and carries out what it wants.
func (a *attempt) step(at core.Instant, ev core.Event) {
	a.voidVotes(at)
	effects := append([]core.Effect(nil), a.round.Step(at, ev)...)
	a.apply(effects)
}

// settle tells the caller when there is enough to tell. A round of an even number
// of nodes is lost before a quorum has refused: who holds the name, if it is one,
// takes more answers than that.
func (a *attempt) settle() {
	if a.told || a.phase == voting || (a.phase == undoing && !a.heardEnough()) {
		return
	}
	a.tell()
}

// tell wakes the caller.
func (a *attempt) tell() {
	if !a.told {
		a.told = true
		close(a.settled)
	}
}

// heardEnough reports whether further answers would not change what the lost
// round says of the name.
func (a *attempt) heardEnough() bool {
	open, answered, most := 0, 0, 0
	waiters := 0
	holders := make(map[string]int, 2)
	for i, l := range a.lanes {
		switch l.vote.Outcome {
		case backend.OutcomeUnasked:
			if a.lanes[i].task != nil {
				open++
			}
		case backend.OutcomeGranted:
			answered++
		case backend.OutcomeRefused:
			answered++
			if l.vote.Err == errWaiting {
				waiters++
				continue
			}
			holders[l.vote.Holder]++
			most = max(most, holders[l.vote.Holder])
		}
	}
	most += waiters
	quorum := a.backend.cfg.Quorum
	return open == 0 || most >= quorum || answered+open < quorum ||
		(answered >= quorum && most+open < quorum)
}

// giveUp ends the round for reasons of the caller's, unless it is decided. It
// reports whether it was won.
func (a *attempt) giveUp() bool {
	a.mu.Lock()
	defer a.unlock()
	switch a.phase {
	case voting:
		a.apply(append([]core.Effect(nil), a.round.GiveUp()...))
	case waiting:
		a.leave()
	}
	a.told = true // nobody waits for it any more
	return a.phase != undoing
}

// apply carries out what the round wants, the decision first: what is sent
// afterwards depends on it.
func (a *attempt) apply(effects []core.Effect) {
	if a.phase == voting {
		switch a.round.Verdict() {
		case core.Won:
			a.win()
		case core.Lost:
			a.phase = undoing
			a.heir = a.backend.propose()
		}
	}
	a.settle()
	for _, e := range effects {
		switch e.Kind {
		case core.Raise:
			a.send(e.Node, a.raiseOp(e.Stored, e.Token))
		case core.Undo:
			if !a.keepsVotes {
				a.send(e.Node, a.releaseOf(a.id))
			}
		}
	}
	if a.keepsVotes && a.phase == undoing && a.backend.refused(a.votes()) {
		a.keepsVotes = false
		a.sendReleases()
	}
}

func (a *attempt) raiseOp(stored, token uint64) protocol.Op {
	return protocol.Op{Kind: protocol.Raise, Name: a.req.Name, ID: a.id, Stored: stored, Token: token}
}

func (a *attempt) extendOp() protocol.Op {
	return protocol.Op{Kind: protocol.Extend, Name: a.req.Name, ID: a.id, TTL: a.req.TTL.Milliseconds(), Mode: protocol.Mode(a.req.Mode)}
}

// releaseOf releases what the attempt, or one of the place's with that id, may have at
// a node, and leaves the line there.
func (a *attempt) releaseOf(id string) protocol.Op {
	if a.heir == 0 {
		a.heir = a.backend.propose()
	}
	op := protocol.Op{Kind: protocol.Release, Name: a.req.Name, ID: id, Proposal: a.heir}
	if a.place != nil {
		op.Place.Waiter = a.place.Waiter
	}
	return op
}

// unlock releases the lock and makes the calls that waited for it.
func (a *attempt) unlock() {
	after := a.after
	a.after = nil
	a.mu.Unlock()
	for _, f := range after {
		f()
	}
}

// later has somebody told of the lease once the lock is released: nobody if it was won in
// line, and is not the caller's yet.
func (a *attempt) later(f func()) {
	if a.place == nil || a.req.Lost != nil {
		a.after = append(a.after, f)
	}
}

// mayRemain reports whether some node may have a key or a place of the attempt.
func (a *attempt) mayRemain() bool {
	now := a.backend.clock.Now()
	for _, l := range a.lanes {
		if (l.touched && !l.freed || len(l.dead) > 0) && now < l.ends {
			return true
		}
	}
	return false
}

// votes returns what each node answered so far.
func (a *attempt) votes() []backend.Vote {
	votes := make([]backend.Vote, len(a.lanes))
	for i, l := range a.lanes {
		votes[i] = l.vote
		if l.touched && l.vote.Outcome == backend.OutcomeUnasked {
			votes[i].Outcome = backend.OutcomeOpen
		}
	}
	return votes
}

// vote says in the public words what a node answered.
func vote(name string, ans protocol.Answer, took time.Duration) backend.Vote {
	v := backend.Vote{
		Node: name, Outcome: backend.OutcomeRefused, Took: took,
		Holder: ans.Holder, Owner: ans.Owner, Readers: readers(ans), Remaining: remaining(ans),
	}
	switch ans.Code {
	case protocol.Granted, protocol.Done:
		v.Outcome = backend.OutcomeGranted
	case protocol.WrongType:
		v.Err = fmt.Errorf("%w: it is not a string", backend.ErrForeignKey)
	case protocol.Foreign:
		v.Err = errForeignHolder
	case protocol.Broken:
		v.Err = errBroken
	case protocol.Waiting:
		v.Err = errWaiting
	case protocol.Stale:
		v.Outcome, v.Err = backend.OutcomeFailed, errStale
	case protocol.NoGuard:
		v.Outcome, v.Err = backend.OutcomeFailed, errNoGuard
	case protocol.Failed:
		v.Outcome, v.Err = backend.OutcomeFailed, fmt.Errorf("node: %s", ans.Err)
		if ans.Denied {
			v.Err = notPermitted(v.Err)
		}
	}
	return v
}

// remaining is how long a holder's lease lasts, -1 for ever. A foreign key may
// have longer than a Duration can hold.
func remaining(ans protocol.Answer) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour
	if ans.Remaining < 0 {
		return -1
	}
	return time.Duration(min(ans.Remaining, longest.Milliseconds())) * time.Millisecond
}
