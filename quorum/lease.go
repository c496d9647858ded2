package quorum

import (
	"context"
	"fmt"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// lease is a client.Attempt as its caller sees it.
type lease struct {
	backend *Backend
	// token and byClock are set before the caller has the lease.
	token   fence.Token
	byClock bool

	// The backend's lock guards what follows.
	attempt *client.Attempt
	lost    func(error)
	// waiter is nil once the caller has the lease. Until then nobody hears what becomes of it.
	waiter *waiter
	// keptUntil is when the name is no longer kept, at the latest.
	keptUntil monotime.Instant
	// extenders wait for the renewal under way.
	extenders []chan error
	// released and moved are made by Release and Handle, and closed when err is their result.
	released, moved chan struct{}
	err             error
}

func (l *lease) do(k client.EventKind) {
	b := l.backend
	b.client.Do(b.lock(), l.attempt, k)
	b.unlock()
}

// hear takes in what the machine tells. The lock is held.
func (l *lease) hear(e client.Effect) {
	b := l.backend
	switch e.Kind {
	case client.EffectWon:
		l.token, l.byClock = fence.Token(l.attempt.Token()), l.attempt.ByClock()
		l.waiter.wake()
	case client.EffectExtended:
		l.renewed(backend.EventExtended, nil)
	case client.EffectNotExtended:
		l.renewed(backend.EventExtendFailed, b.roster.Failure("extend", l.name(), b.votes(l.attempt.Outcomes(), false), backend.ErrNoQuorum))
	case client.EffectVanished:
		node := b.peers[e.Msg.Node].node.Name()
		b.cfg.Logger.Warn("redlock: a node lost a lease before it expired", "name", l.name(), "node", node)
		l.emit(backend.Event{Kind: backend.EventVanished, Node: node})
	case client.EffectLost:
		l.lose()
	case client.EffectReleased:
		l.err = l.ending("release")
		if l.released != nil {
			close(l.released)
		}
	case client.EffectMoved:
		close(l.moved)
	default:
		l.waiter.hear(l, e.Kind)
	}
}

func (l *lease) name() string { return l.attempt.Request().Name }

func (l *lease) emit(e backend.Event) {
	if l.waiter == nil {
		e.Name, e.Token = l.name(), l.token
		l.backend.report.Event(e)
	}
}

func (l *lease) renewed(kind backend.EventKind, err error) {
	l.emit(backend.Event{Kind: kind, Err: err, Took: l.backend.now.Sub(l.attempt.StartedAt())})
	tell(l.extenders, err)
	l.extenders = nil
}

func tell(extenders []chan error, err error) {
	for _, c := range extenders {
		c <- err // buffered for one
	}
}

// lose tells of a lease that has ended by itself. Its holder hears first: nobody who is told
// otherwise may find the lease's context alive. Each has a goroutine, so none keeps another back.
func (l *lease) lose() {
	l.err = l.ending("hold")
	if l.waiter != nil {
		return
	}
	lost, err, extenders, moved := l.lost, l.err, l.extenders, l.moved
	l.extenders = nil
	go func() {
		if lost != nil {
			lost(err)
		}
		l.emit(backend.Event{Kind: backend.EventLost, Err: err})
		tell(extenders, err)
		if moved != nil {
			close(moved)
		}
	}()
}

// ending is the error that the lease has ended with, or nil.
func (l *lease) ending(op string) error {
	var why error
	switch l.attempt.Ending() {
	case client.EndingForgotten:
		why = fmt.Errorf("%w: %w", backend.ErrLost, errForgotten)
	case client.EndingExpired:
		why = fmt.Errorf("%w: %w", backend.ErrLost, l.backend.whyPassed())
	case client.EndingBroken:
		why = fmt.Errorf("%w: %w", backend.ErrLost, membership.ErrBroken)
	case client.EndingUnconfirmed:
		why = backend.ErrNoQuorum
	default:
		return nil
	}
	return l.failure(op, l.backend.votes(l.attempt.Outcomes(), false), why)
}

func (l *lease) failure(op string, votes []backend.Vote, reasons ...error) *backend.QuorumError {
	return &backend.QuorumError{
		Op: op, Name: l.name(), Need: l.backend.cfg.Quorum, Votes: votes, Reasons: reasons,
		MayRemain: l.attempt.MayRemain(l.backend.now),
	}
}

// check returns the error of a lease that is not held any more. The lock is held.
func (l *lease) check() error {
	if b := l.backend; b.now >= l.attempt.ValidUntil() {
		b.client.Do(b.now, l.attempt, client.EventTimer)
	}
	switch {
	case l.attempt.Held():
		return nil
	case l.err != nil && l.released == nil:
		return l.err
	}
	return l.goneErr()
}

// goneErr is the error of a lease that was given back or moved out.
func (l *lease) goneErr() error {
	return &backend.QuorumError{Op: "extend", Name: l.name(), Reasons: []error{backend.ErrReleased}}
}

// letGo begins a release or a move. The lock is held.
func (l *lease) letGo(how client.EventKind) {
	if len(l.extenders) > 0 {
		tell(l.extenders, l.goneErr())
		l.extenders = nil
	}
	l.backend.client.Do(l.backend.now, l.attempt, how)
}

// Token implements backend.Lease.
func (l *lease) Token() fence.Token { return l.token }

// TokenByClock implements backend.Lease.
func (l *lease) TokenByClock() bool { return l.byClock }

// Deadline implements backend.Lease.
func (l *lease) Deadline() time.Time {
	l.backend.lock()
	defer l.backend.unlock()
	return l.backend.clock.Time(l.attempt.ValidUntil())
}

// Extend implements backend.Lease. It joins a renewal that is under way.
func (l *lease) Extend(ctx context.Context) error {
	done := make(chan error, 1)
	if ctx.Err() == nil {
		now := l.backend.lock()
		if err := l.check(); err != nil {
			done <- err
		} else {
			l.extenders = append(l.extenders, done)
			l.backend.client.Do(now, l.attempt, client.EventExtend)
		}
		l.backend.unlock()
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return &backend.QuorumError{Op: "extend", Name: l.name(), Reasons: wait.Reasons(ctx)}
	}
}

// StopRenewal implements backend.Lease.
func (l *lease) StopRenewal() { l.do(client.EventStopRenewal) }

// Release implements backend.Lease. It does not look at ctx: a caller that is being cancelled
// wants its lock given back all the same. It returns half a second after the nodes have fallen
// silent, at the latest. In a cluster it sits out a failover, for up to ConnectWait.
func (l *lease) Release(context.Context) error {
	b := l.backend
	begun := b.lock()
	l.lost = nil // the result tells it
	held := l.check() == nil
	if l.released == nil && (held || l.err != nil) {
		if l.released = make(chan struct{}); !held {
			close(l.released) // it was lost, whatever the nodes answer
		}
		l.letGo(client.EventRelease)
	}
	released := l.released
	b.unlock()
	if released == nil { // it was moved out
		return nil
	}
	if <-released; held {
		b.report.Event(backend.Event{Kind: backend.EventReleased, Name: l.name(), Token: l.token, Err: l.err, Took: b.clock.Now().Sub(begun)})
	}
	return l.err
}

// Handle implements backend.Lease.
func (l *lease) Handle() (string, error) {
	l.backend.lock()
	if err := l.check(); err != nil {
		l.backend.unlock()
		return "", err
	}
	l.moved = make(chan struct{})
	l.letGo(client.EventMove)
	h := backend.Handle{Name: l.name(), ID: l.attempt.ID(), Token: uint64(l.token), Shared: l.attempt.Request().Mode == protocol.Shared}
	l.backend.unlock()
	if <-l.moved; l.err != nil {
		return "", l.err
	}
	return h.Encode()
}
