package sim

import (
	"slices"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// caller is one client.Attempt of a worker, together with the state that the checks keep about it.
type caller struct {
	*worker
	attempt *client.Attempt
	lock    int // an index into lockNames
	// hold is nil until the lease is won.
	hold *Hold
	// finished is set once the worker has moved on from this attempt.
	finished bool
	ledger
	waitState
	handOverState
}

// startCaller begins an attempt, and cancels it at limit unless it has won.
func (w *worker) startCaller(lock int, r client.Request, limit monotime.Instant) *caller {
	r.Name, r.ID = lockNames[lock], w.newID()
	k := &caller{worker: w, lock: lock, attempt: w.machine.NewAttempt(r), ledger: newLedger(w.cfg.Nodes)}
	k.attempt.Caller, w.byWaiter[r.ID[:protocol.WaiterDigits]] = k, k
	k.turns = map[int]bool{}
	k.beginWait()
	w.callers = append(w.callers, k)
	w.tracef("%s requests %+v", shortID(r.ID), r)
	k.begin()
	k.after(limit.Sub(k.now), pick(k.rnd, k.cancel, k.endWait))
	return k
}

// callerOf returns the caller that owns a lease id or a place in the queue, or nil.
func (sim *simulation) callerOf(id string) *caller {
	return sim.byWaiter[id[:min(len(id), protocol.WaiterDigits)]]
}

func (k *caller) sendEvent(what client.EventKind) { k.machine.Do(k.now, k.attempt, what) }

func (k *caller) shared() bool { return k.attempt.Request().Mode == protocol.Shared }

func (k *caller) resumes() bool { return k.attempt.Request().HandleID != "" }

// endWait simulates the end of the caller's wait limit. Unlike with a cancelled context, the caller must
// be told why it did not get the lock.
func (k *caller) endWait() {
	switch overtime := k.attempt.Overtime(k.now.Sub(k.began)); {
	case k.hold != nil, k.finished, k.resumes():
		k.cancel()
	case overtime > 0:
		k.counts.add("wait: overtime")
		k.after(overtime, k.endWait)
	default:
		k.checkVerdict()
		k.cancel()
	}
}

func (k *caller) cancel() {
	if k.hold == nil && !k.finished {
		k.counts.addEither(k.attempt.InQueue(), "cancelled: in the queue", "cancelled: outside the queue")
		k.tracef("%s is cancelled", shortID(k.attempt.ID()))
		k.sendEvent(client.EventCancel)
		k.finish(!k.resumes())
	}
}

// finish ends the attempt and lets the worker continue. With expectCleanup, it checks a little later that
// the caller has released everything that it wrote to the nodes.
func (k *caller) finish(expectCleanup bool) {
	k.finished = true
	k.callers = slices.DeleteFunc(k.callers, func(other *caller) bool { return other == k })
	if expectCleanup {
		k.after(k.upTo(k.cfg.MinTTL/4), k.checkUndone)
	} else {
		k.abandonedUntil[k.lock] = k.now.Add(k.cfg.longestTTL())
	}
	k.after(0, k.next)
}

// handleEffect reacts to an effect. It is called from inside the machine, so it must schedule any event
// for the machine instead of sending it directly.
func (k *caller) handleEffect(e client.EffectKind) {
	what := effectNames[e]
	if e == client.EffectLost || e == client.EffectReleased {
		what += endingNames[k.attempt.Ending()]
		k.checkEnding()
	}
	k.counts.add(what)
	if k.trace != nil {
		k.tracef("%s %s, token %d until %v", shortID(k.attempt.ID()), what, k.attempt.Token(), k.attempt.ValidUntil().Sub(0))
	}
	switch e {
	case client.EffectWon:
		k.handleWin()
	case client.EffectRoundLost:
		k.counts.addRound(k.attempt.Verdict())
		k.checkRound()
	case client.EffectGaveUp:
		k.checkVerdict()
		k.counts.addEither(k.resumes(), "resume: lost", "acquire: lost")
		k.finish(!k.resumes())
	case client.EffectLost:
		k.checkLoss()
		k.endHold()
		if k.chance(0.5) { // release anyway, so that other clients need not wait
			k.after(0, func() { k.sendEvent(client.EventRelease) })
		}
		k.finish(false)
	case client.EffectReleased:
		k.finish(true)
	case client.EffectMoved:
		k.checkMoved()
		k.endHold()
		k.resumeElsewhere()
		k.finish(false)
	}
}

func (k *caller) handleWin() {
	a := k.attempt
	k.hold = &Hold{
		Name: k.lock, Client: k.index, Shared: k.shared(), Token: a.Token(), ByClock: a.ByClock(),
		Called: a.StartedAt(), Start: k.now, Deadline: a.ValidUntil(),
	}
	k.checkValidity()
	k.checkTurn()
	k.checkEarlyWin()
	k.checkDeclaredLimits()
	k.history = append(k.history, k.hold)
	k.counts.addEither(k.resumes(), "resume: won", "acquire: won")
	k.counts.addEither(k.shared(), "won: shared", "won: exclusive")
	k.counts.addEither(k.queuedAt != 0, "won: in the queue", "won: outside the queue")
	k.counts.addEither(a.ByClock(), "won: by a clock", "won: by counters")
	k.counts.addEither(k.cfg.bestEffort(k.index), "won: best-effort", "won: checked")
	if !k.directed {
		k.useLease()
	}
}

// holds reports whether the caller has won a lease and has neither given it up nor been told of its loss.
// It ignores the lease's deadline.
func (k *caller) holds() bool { return k.hold != nil && k.hold.End == 0 }

func (k *caller) endHold() {
	if k.holds() {
		k.hold.End = k.now
	}
}
