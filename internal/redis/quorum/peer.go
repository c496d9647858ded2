package quorum

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/report"
)

// peer is the backend's state for one node. All its transitions are in this file.
//
// A peer begins unknown. Each hello puts it in one of five states, whatever it was in before:
//
//	state        the hello found                set by           shown by
//	voting       a fit node of ours             accept           link.Ready()
//	quarantined  the same, in quarantine        enterQuarantine  link.Ready(), quarantine != nil
//	inspected    a fit node (read-only hello)   markInspected    inspected
//	refused      a node that may not vote       reject           refusal != nil
//	down         no answer                      reject           lastErr != nil
//
// Between two hellos:
//
//   - A batch that fails marks the node as down (markDown).
//   - A trailer that shows a change, or a call of requestQuarantine, makes the link unready.
//     Requests then wait for the next hello.
//   - In best-effort mode, so does the end of the connection (handleClosed). In either mode a hello follows.
//   - The end of one of many brief connections counts as a failed hello (backOffIfDropping).
//   - A clock that cannot be verified limits the node to extensions (setClockUnsure).
//
// whyBlocked says what a node may be sent in each state.
type peer struct {
	*membership.Member
	// node is Member.Node, with the methods that only locking needs.
	node    Node
	backend *Backend
	// nextBatch is about to be written. Only the writer touches it.
	nextBatch *client.Batch

	// pingDetached is set while a ping of the node runs under the backend's context: see peer.ping.
	pingDetached atomic.Bool

	// Backend.mu guards the fields below.

	// link is the machine's state for the node: its queues, and its batches in flight.
	link    *client.Link
	hello   helloState
	idle    idleState
	drops   dropState
	peeks   peekState
	address addressState
	// announcement is used only in best-effort mode.
	announcement announcement
	// runID identifies the server process that answered the last hello.
	runID string
	// lostAt is the time that HelloReply.LostAgo gave in the last accepted hello, or zero.
	lostAt time.Time
	// connection carried the last accepted hello. It is nil in the checked mode.
	connection protocol.Connection
	// votesAgainBy is when the node should vote again after a reconnect without a sign of loss.
	votesAgainBy monotime.Instant

	// inspected is set if the last hello was read-only, so the node may have lost leases without being quarantined.
	inspected bool
	// refusal is why the node is not allowed to vote although it answers.
	refusal error
	// wasAccepted is set once a hello has accepted the node.
	wasAccepted bool
	// demotedAt is when the node was first found to be a replica. A successful hello resets it.
	demotedAt monotime.Instant
	// lastErr is why the node could not be reached. A reply to a hello clears it.
	lastErr error
	// reportedDown is set from an EventNodeDown until the next EventNodeUp.
	reportedDown bool
	// voter tracks whether the node was last reported to the Observer as voting.
	voter report.Voter

	// quarantine is set from the hello that finds a quarantine until one finds that the node votes.
	quarantine *membership.Quarantine
	poll       pollState

	// reading is the last reading of the node's clock by a hello.
	reading clockReading
	// clockMove is the last movement of that clock against ours.
	clockMove clockMove
	// clockUnsure is set while the clock may have moved unnoticed.
	clockUnsure bool

	// subscribeErr is why the last subscription failed. It is nil while one runs, or none is wanted.
	subscribeErr error
}

// whyBlocked returns why a guarded operation of kind k would fail at the node, judging by the
// last hello. It returns nil if the operation may be sent, or may wait for a hello. b.mu is held.
func (p *peer) whyBlocked(k protocol.Kind) error {
	b := p.backend
	if p.link.Ready() {
		if p.quarantine != nil && !k.InQuarantine(b.roster.Prolongs(p.quarantine)) {
			return p.whyQuarantined()
		}
		if p.clockUnsure && k != protocol.Extend {
			return errClockUnsure
		}
	}
	// A node that was down or refused gets another chance when its next hello is due.
	backingOff := b.now < p.hello.notBefore
	if p.refusal != nil {
		// A configuration mismatch, however, applies until a hello disproves it. Otherwise the other nodes would
		// grant the lock before this node could report the mismatch again.
		refusal := b.roster.Reassess(p.refusal)
		if backingOff || errors.Is(refusal, lockerr.ErrMismatch) {
			return refusal
		}
		return nil
	}
	if backingOff {
		return p.lastErr
	}
	return nil
}

// whyQuarantined returns the reason for p.quarantine, and how long it still lasts. b.mu is held.
func (p *peer) whyQuarantined() error {
	return p.backend.roster.WhyQuarantined(p.quarantine, p.backend.clock.Awake())
}

// accept handles a hello that has found a fit node with our configuration. The node votes from
// now on, unless the reply shows a quarantine. b.mu is held.
func (p *peer) accept(r protocol.HelloReply) {
	quarantined := r.Standing == protocol.StandingQuarantined
	if p.refusal != nil && !p.clockUnsure && !quarantined {
		p.reportAccepted()
	}
	p.clearFailures()
	p.inspected = false
	p.wasAccepted = true
	p.RecordAdmission(r.Voter())
	if quarantined {
		p.enterQuarantine(r)
	} else {
		p.leaveQuarantine(r)
	}
	p.markUp()
	p.admit(r)
	p.watchConnection(r.Connection)
	p.checkAnnouncement(r)
}

// markInspected handles a read-only hello that has found a fit node with no conflicting configuration. b.mu is held.
func (p *peer) markInspected() {
	p.quarantine = nil
	p.clearFailures()
	p.inspected = true
	p.RecordAdmission("")
	p.markUp()
	p.backend.machine.Refuse(p.backend.now, p.Index, true)
}

// clearFailures forgets why earlier hellos have failed, and their back-off. b.mu is held.
func (p *peer) clearFailures() {
	p.refusal = nil
	p.demotedAt = 0
	p.lastErr = nil
	p.hello.failures = 0
	p.hello.failingSince = 0
	p.hello.notBefore = 0
}

// reject handles a hello that has failed with err: the node is either refused or down. It also
// sets the back-off before the next hello. b.mu is held.
func (p *peer) reject(err error) {
	b := p.backend
	p.ForgetServer()
	p.drops.commands.RecordFailure()
	p.inspected = false
	err = membership.AsRefusal(err)
	p.recordDemotion(err)
	readOnly := errors.Is(err, errRefusesWrites) || p.isDemoted(err)
	refused := readOnly || membership.IsRefusal(err)
	if refused {
		p.markRefused(err)
	} else {
		p.refusal = nil
		p.markDown(err)
	}
	if refused && !readOnly {
		p.backOff(refusedBackoff, err)
		p.hello.failures = 0
		p.retryRefusalAsHolder()
	} else { // a read-only node is expected to recover, like a node that is down
		p.backOff(p.outageBackoff(err), err)
		p.hello.failures++
		p.redialWhenIdle()
	}
	b.machine.Refuse(b.now, p.Index, refused)
}

// markRefused records why a reachable node is not allowed to vote. It reports the reason only when the reason
// changes. b.mu is held.
func (p *peer) markRefused(why error) {
	p.markUp()
	if p.refusal == nil || p.refusal.Error() != why.Error() {
		p.reportRefused(why)
	}
	p.refusal = why
	p.lastErr = nil
}

// markDown records that the node could not be reached or did not answer. It does not block requests, because only
// reject sets a back-off. An outage is reported once, and not during Close, which cuts the connections itself.
// b.mu is held.
func (p *peer) markDown(err error) {
	p.lastErr = err
	stillRefused := p.refusal != nil && membership.IsRefusal(err) // markRefused has reported that
	if p.reportedDown || stillRefused || p.backend.isClosed() {
		return
	}
	p.reportedDown = true
	p.backend.cfg.Logger.Warn(downMessage(err), "node", p.node.Name(), "err", err)
	p.emit(backend.Event{Kind: backend.EventNodeDown, Err: err})
}

// markUp reports the end of an outage that markDown has reported. b.mu is held.
func (p *peer) markUp() {
	if !p.reportedDown {
		return
	}
	p.reportedDown = false
	p.backend.cfg.Logger.Info(nodetext.LogAnswersAgain, "node", p.node.Name())
	p.emit(backend.Event{Kind: backend.EventNodeUp})
}

// requestQuarantine stops using the node, and makes the next hello begin a quarantine there. The node ignores the
// request if its guard no longer equals guard. intent is protocol.IntentDataLost for data that was rolled back, and
// protocol.IntentClockJumped for a clock that moved. b.mu is held.
func (p *peer) requestQuarantine(guard string, intent protocol.Intent) {
	p.hello.suspectGuard = guard
	p.hello.suspectIntent = intent
	p.link.RequireHello(p.backend.now)
	p.scheduleHello() // even if we do not need the node: it may be voting for other clients
}

// enterQuarantine records the quarantine that a hello has found, and schedules its polls. A different guard
// means a new quarantine, whose time is counted from the start. b.mu is held.
func (p *peer) enterQuarantine(r protocol.HelloReply) {
	b := p.backend
	awake := b.clock.Awake()
	if p.quarantine == nil || p.quarantine.Guard != r.Guard {
		p.quarantine = b.roster.NewQuarantine(r, awake)
		b.roster.EstimateFromStamp(p.quarantine, r, awake)
		p.reportQuarantined(p.quarantine.EstimatedLeft(awake))
		stopTimer(&p.poll.timer)     // it was set for another quarantine
		if !p.quarantine.StampDone { // the node's stamp may prove that the quarantine is already over
			p.pollIn(0)
		}
	}
	p.quarantine.RecordCredit(awake, time.Duration(r.Credit)*time.Millisecond)
	p.schedulePoll()
}

// leaveQuarantine records that a hello has found no quarantine. It reports the end of the one
// that we knew of, if any. b.mu is held.
func (p *peer) leaveQuarantine(r protocol.HelloReply) {
	if p.quarantine == nil {
		return
	}
	p.quarantine = nil
	var caveat error
	if r.ByClock {
		caveat = errByClock
	}
	p.backend.cfg.Logger.Info(nodetext.LogVotesAgain, "node", p.node.Name(), "tokens_by_clock", r.ByClock)
	p.emit(backend.Event{Kind: backend.EventNodeLifted, Err: caveat})
}

// setClockUnsure records whether the node's clock may have moved unnoticed. Such a node grants
// nothing, because another client's lease may have ended early there. It still extends: an extension
// succeeds only if it finds its own key. b.mu is held.
func (p *peer) setClockUnsure(unsure bool) {
	b := p.backend
	if unsure == p.clockUnsure {
		return
	}
	p.clockUnsure = unsure
	if !unsure {
		p.reportAccepted()
		return
	}
	p.reportRefused(errClockUnsure)
	b.machine.DiscardVotes(b.now, p.Index)
	b.machine.DropBlocked(b.now, p.Index)
}

// reportVoters tells the Observer of each node that has begun or ceased to vote. A vote depends on
// the link, the clock and the time, so every input may have changed it. b.mu is held.
func (b *Backend) reportVoters() {
	if !b.reporter.Observed() {
		return
	}
	closed := b.isClosed()
	for _, p := range b.peers {
		contacted := p.hello.lastSent != 0
		votes := p.link.Votes(b.now) && !p.clockUnsure && !closed
		// Close can interrupt a node's first hello. That node must not be reported after the final event.
		mayReport := !closed || p.voter.Votes()
		undecided := !votes && !closed && p.isReconnecting()
		if contacted && mayReport && !undecided {
			b.reporter.Voting(&p.voter, p.node.Name(), votes)
		}
	}
}

// reportQuarantined tells the Logger and the Observer of a new quarantine. It logs at the info level if the stamp
// suggests that the quarantine has already elapsed and only needs to be lifted. b.mu is held.
func (p *peer) reportQuarantined(left time.Duration) {
	b := p.backend
	level := slog.LevelWarn
	if left == 0 && !p.quarantine.StampDone {
		level = slog.LevelInfo
	}
	why := p.whyQuarantined()
	message, attrs := p.QuarantineRecord(p.quarantine, why, b.allLookNew())
	b.cfg.Logger.Log(b.ctx, level, message, attrs...)
	p.emit(backend.Event{Kind: backend.EventNodeQuarantined, Took: left, Err: why})
}

// reportRefused tells the Logger and the Observer why the node gets no vote.
func (p *peer) reportRefused(why error) {
	p.backend.cfg.Logger.Warn(nodetext.LogNoVote, "node", p.node.Name(), "reason", why)
	p.emit(backend.Event{Kind: backend.EventNodeRefused, Err: why})
}

// reportAccepted tells the Logger and the Observer that a refusal is over.
func (p *peer) reportAccepted() {
	p.backend.cfg.Logger.Info(nodetext.LogMayVoteAgain, "node", p.node.Name())
	p.emit(backend.Event{Kind: backend.EventNodeAccepted})
}

// emit queues an event about the node for the Observer.
func (p *peer) emit(e backend.Event) {
	e.Node = p.node.Name()
	p.backend.reporter.Event(e)
}
