package quorum

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/report"
	"example.com/redlock/internal/shared/wait"
)

// lease implements contract.Lease over a client.Attempt. Its methods give the machine an event, and
// block until handleEffect has the result.
//
// It exists from the start of the attempt. Until waiter.deliver hands it to the caller, it belongs
// to its waiter, and neither the caller nor the Observer is told what becomes of it.
type lease struct {
	backend *Backend
	// trace reports the end of the lease. It is nil without an Observer.
	trace *report.Trace
	// token, byClock, lock and ttl are set when the round is won, and do not change.
	token   fence.Token
	byClock bool
	lock    string
	ttl     time.Duration
	// These are copies for Validity, which does not take Backend.mu. refusals is nil unless the last renewal has failed.
	refusals   atomic.Pointer[[]backend.Vote]
	validUntil atomic.Int64
	loss       atomic.Pointer[error]
	// releaseBegan is the monotime.Instant at which the release began, while its result has yet to be traced.
	releaseBegan atomic.Int64

	// Backend.mu guards the fields below.

	attempt *client.Attempt
	// waiter is nil once the lease is delivered.
	waiter *waiter
	// onLost is Request.Lost. Release clears it.
	onLost func(error)
	// extenders has a channel for each call of Extend that waits for the renewal in flight.
	extenders []chan error
	// keptUntil is the latest time at which the record of Keep expires.
	keptUntil monotime.Instant
	// released is created by Release, and closed once err holds the result of the release.
	released chan struct{}
	// moved is created by Handle, and closed once err holds the result of the move.
	moved chan struct{}
	// err is why the lease was lost, or why its release failed.
	err error
}

// leaseState is the state of a lease that was won. These are all transitions:
//
//	from        on                           to
//	leaseHeld   EffectLost                   leaseLost
//	leaseHeld   Release                      leaseReleased
//	leaseHeld   Handle                       leaseMoved
//	leaseMoved  EffectLost, as Handle waits  leaseLost
//	leaseLost   Release                      leaseReleased
//
// A lease that Close releases before it was delivered shows as leaseMoved, or as leaseLost if that
// release fails. Only waiter.deliver can see that, and it checks for Close first.
type leaseState uint8

const (
	// leaseHeld: the lease is valid.
	leaseHeld leaseState = iota
	// leaseLost: it has expired, was broken, or too many nodes have forgotten it. err says which.
	leaseLost
	// leaseReleased: Release was called. The nodes may not have answered yet.
	leaseReleased
	// leaseMoved: Handle was called. The lease stays on the nodes, for a Resume to take over.
	leaseMoved
)

// refreshState returns the state of a lease that was won. It first expires a lease that is past its deadline,
// because the timer may be late. b.mu is held.
func (l *lease) refreshState() leaseState {
	b := l.backend
	if b.now >= l.attempt.ValidUntil() {
		b.machine.Do(b.now, l.attempt, client.EventTimer)
	}
	switch {
	case l.attempt.Held():
		return leaseHeld
	case l.released != nil:
		return leaseReleased
	case l.err != nil:
		return leaseLost
	}
	return leaseMoved
}

// checkHeld returns nil if the lease is held, and otherwise why it is not. b.mu is held.
func (l *lease) checkHeld() error {
	switch l.refreshState() {
	case leaseHeld:
		return nil
	case leaseLost:
		return l.err
	}
	return l.releasedError()
}

// delivered reports whether the lease has been handed to its caller.
func (l *lease) delivered() bool { return l.waiter == nil }

// name returns the name of the lock.
func (l *lease) name() string { return l.attempt.Request().Name }

// Token implements contract.Lease.
func (l *lease) Token() fence.Token { return l.token }

// TokenByClock implements contract.Lease.
func (l *lease) TokenByClock() bool { return l.byClock }

// Deadline implements contract.Lease.
func (l *lease) Deadline() time.Time {
	b := l.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	return b.clock.Time(l.attempt.ValidUntil())
}

// Validity implements contract.Lease.
func (l *lease) Validity(now monotime.Instant) (until monotime.Instant, loss error) {
	until = monotime.Instant(l.validUntil.Load())
	if lost := l.loss.Load(); lost != nil {
		return until, *lost
	}
	if now < until {
		return until, nil
	}
	why := fmt.Errorf("%w: %w", lockerr.ErrLost, l.backend.whyExpired(l.ttl))
	expired := &backend.QuorumError{Op: "hold", Name: l.lock, Reasons: []error{why}, MayRemain: true}
	if votes := l.refusals.Load(); votes != nil {
		expired.Need, expired.Votes = l.backend.cfg.Quorum, *votes
	}
	return until, expired
}

// publishValidity copies the deadline of a for Validity. b.mu is held.
func publishValidity(a *client.Attempt) {
	if a.Ending() == 0 { // otherwise handleLost follows, whose error says more
		a.Caller.(*lease).validUntil.Store(int64(a.ValidUntil()))
	}
}

// Extend implements contract.Lease. If a renewal is in flight, it waits for that one.
func (l *lease) Extend(ctx context.Context) error {
	result := make(chan error, 1)
	if ctx.Err() == nil {
		l.startExtend(result)
	}
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		reasons := wait.Reasons(ctx)
		if outage := l.backend.currentOutage(); outage != nil {
			reasons = append(reasons, outage)
		}
		return &backend.QuorumError{Op: "extend", Name: l.name(), Reasons: reasons}
	}
}

// startExtend asks the machine for a renewal. Its outcome is sent to result, which must be buffered.
func (l *lease) startExtend(result chan error) {
	b := l.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	if err := l.checkHeld(); err != nil {
		result <- err
		return
	}
	l.extenders = append(l.extenders, result)
	b.machine.Do(b.now, l.attempt, client.EventExtend)
}

// StopRenewal implements contract.Lease.
func (l *lease) StopRenewal() { l.submit(client.EventStopRenewal) }

// Release implements contract.Lease. It ignores ctx: a caller that is being cancelled still wants
// its lock released. It returns at most half a second after the nodes have stopped answering.
// In a cluster it waits for a failover, for up to ConnectWait, and after a loss of data for a reclaim.
func (l *lease) Release(context.Context) error {
	_, err := l.ReleaseUntil(nil)
	return err
}

// ReleaseUntil implements contract.Lease.
func (l *lease) ReleaseUntil(stop <-chan struct{}) (done bool, err error) {
	released := l.beginRelease()
	if released == nil {
		return true, nil
	}
	select {
	case <-released:
	case <-stop:
		return false, nil
	}
	if began := monotime.Instant(l.releaseBegan.Swap(0)); began != 0 {
		l.trace.Released(l.backend.clock.Now().Sub(began), l.err)
	}
	return true, l.err
}

// beginRelease sends the release, unless it was sent before. It returns l.released, which is nil if the lease
// belongs to its handle.
func (l *lease) beginRelease() <-chan struct{} {
	b := l.backend
	readReply := b.expectReply()
	b.lockAndReadClock()
	l.onLost = nil // from now on the result of Release reports a loss
	switch l.refreshState() {
	case leaseHeld:
		if l.trace != nil {
			l.releaseBegan.Store(int64(b.now))
		}
		l.released = make(chan struct{})
		l.beginReleaseOrMove(client.EventRelease)
	case leaseLost:
		// Some nodes may still have the key, so send the release anyway. Release returns the loss regardless of
		// their replies.
		l.released = make(chan struct{})
		close(l.released)
		l.beginReleaseOrMove(client.EventRelease)
	}
	released := l.released
	b.flushAndUnlock()
	readReply()
	return released
}

// Handle implements contract.Lease. It waits for the extensions in flight, which must not reach a node after the Resume.
func (l *lease) Handle() (string, error) {
	b := l.backend
	b.lockAndReadClock()
	if err := l.checkHeld(); err != nil {
		b.flushAndUnlock()
		return "", err
	}
	l.moved = make(chan struct{})
	l.beginReleaseOrMove(client.EventMove)
	h := contract.Handle{Name: l.name(), ID: l.attempt.ID(), Token: uint64(l.token), Shared: l.attempt.Request().Mode == protocol.Shared}
	b.flushAndUnlock()

	<-l.moved
	if l.err != nil {
		return "", l.err
	}
	l.trace.Moved()
	return h.Encode()
}

// submit gives the machine an event for the attempt. b.mu is not held.
func (l *lease) submit(event client.EventKind) {
	b := l.backend
	b.lockAndReadClock()
	b.machine.Do(b.now, l.attempt, event)
	b.flushAndUnlock()
}

// beginReleaseOrMove begins a release or a move, and fails the calls of Extend that still wait. b.mu is held.
func (l *lease) beginReleaseOrMove(event client.EventKind) {
	if len(l.extenders) > 0 {
		notifyAll(l.extenders, l.releasedError())
		l.extenders = nil
	}
	l.backend.machine.Do(l.backend.now, l.attempt, event)
}

// handleEffect passes an effect of the attempt to the calls that wait for it, and to the Observer. b.mu is held.
func (l *lease) handleEffect(e client.Effect) {
	b := l.backend
	switch e.Kind {
	case client.EffectWon:
		l.token = fence.Token(l.attempt.Token())
		l.byClock = l.attempt.ByClock()
		l.lock, l.ttl = l.name(), l.attempt.Request().TTL
		l.waiter.signal()
	case client.EffectExtended:
		l.refusals.Store(nil)
		l.finishRenewal(backend.EventExtended, nil)
	case client.EffectNotExtended:
		votes := b.renewalVotes(l.attempt.Outcomes())
		l.refusals.Store(new(b.roster.BlameAuthenticator(votes)))
		err := b.roster.Failure("extend", l.name(), votes, lockerr.ErrNoQuorum)
		l.finishRenewal(backend.EventExtendFailed, err)
	case client.EffectVanished:
		node := b.peers[e.Msg.Node].node.Name()
		b.cfg.Logger.Warn(nodetext.LogLostLease, "name", l.name(), "node", node)
		l.emit(backend.Event{Kind: backend.EventVanished, Node: node})
	case client.EffectReclaimed:
		node := b.peers[e.Msg.Node].node.Name()
		l.emit(backend.Event{Kind: backend.EventVanished, Node: node})
		b.cfg.Logger.Warn("redlock: reclaimed a lock that the server had lost", "name", l.name(), "node", node)
	case client.EffectLost:
		l.handleLost()
	case client.EffectReleased:
		l.err = l.endError("release")
		if l.released != nil { // nil if the lease was never delivered
			close(l.released)
		}
	case client.EffectMoved:
		close(l.moved)
	default:
		l.waiter.handleEffect(l, e.Kind)
	}
}

// finishRenewal reports the result of a renewal to the Observer and to the calls of Extend that
// wait for it. b.mu is held.
func (l *lease) finishRenewal(kind backend.EventKind, err error) {
	l.emit(backend.Event{Kind: kind, Err: err, Took: l.backend.now.Sub(l.attempt.StartedAt())})
	notifyAll(l.extenders, err)
	l.extenders = nil
}

// handleLost records and reports the loss of the lease. b.mu is held.
//
// onLost is called first. It cancels the lease's context, which must be done before any code can learn of the loss
// in another way. Each loss gets a goroutine, so a slow callback delays no other lease.
func (l *lease) handleLost() {
	l.err = l.endError("hold")
	l.loss.Store(new(l.err))
	if !l.delivered() {
		return
	}
	onLost, err, extenders, moved := l.onLost, l.err, l.extenders, l.moved
	why := l.lossReason()
	l.extenders = nil
	go func() {
		if onLost != nil {
			onLost(err)
		}
		l.trace.Lost(why, err)
		notifyAll(extenders, err)
		if moved != nil {
			close(moved)
		}
	}()
}

// lossReason says why the attempt has lost its lease. b.mu is held.
func (l *lease) lossReason() backend.LossReason {
	if l.attempt.Ending() != client.EndingExpired {
		return backend.LossRemoved
	}
	return report.Expiry(l.backend.isClosed(), l.attempt.Request().NoRenew)
}

// notifyAll sends err to each call of Extend. It does not block: each channel has room for one.
func notifyAll(extenders []chan error, err error) {
	for _, c := range extenders {
		c <- err
	}
}

// emit queues an event about the lease for the Observer, if the lease has been delivered.
func (l *lease) emit(e backend.Event) {
	if !l.delivered() {
		return
	}
	e.Token = l.token
	l.trace.Event(e)
}

// endError returns the error that the attempt has ended with, or nil after a clean release. b.mu is held.
func (l *lease) endError(op string) error {
	var why error
	votes := l.backend.votes
	switch l.attempt.Ending() {
	case client.EndingForgotten:
		why = fmt.Errorf("%w: %w", lockerr.ErrLost, l.backend.whyForgotten())
	case client.EndingExpired:
		why = fmt.Errorf("%w: %w", lockerr.ErrLost, l.backend.whyExpired(l.attempt.Request().TTL))
		votes = l.backend.renewalVotes
	case client.EndingBroken:
		why = fmt.Errorf("%w: %w", lockerr.ErrLost, membership.ErrBroken)
	case client.EndingUnconfirmed:
		why = lockerr.ErrNoQuorum
	default:
		return nil
	}
	return l.failure(op, votes(l.attempt.Outcomes()), why)
}

// failure returns the error of op on this lease. It also says whether the attempt's key or its place in the
// queue may remain on a node. b.mu is held.
func (l *lease) failure(op string, votes []backend.Vote, reasons ...error) *backend.QuorumError {
	return &backend.QuorumError{
		Op:        op,
		Name:      l.name(),
		Need:      l.backend.cfg.Quorum,
		Votes:     l.backend.roster.BlameAuthenticator(votes),
		Reasons:   reasons,
		MayRemain: l.attempt.MayRemain(l.backend.now),
	}
}

// releasedError returns the error for the use of a lease that was released or moved.
func (l *lease) releasedError() error {
	return &backend.QuorumError{Op: "extend", Name: l.name(), Reasons: []error{lockerr.ErrReleased}}
}
