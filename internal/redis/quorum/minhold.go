package quorum

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/admin"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

const (
	// keepBackoff is the back-off between two tries of Keep or Unkeep.
	keepBackoff = 50 * time.Millisecond
	// unkeepTimeout is how long Unkeep tries.
	unkeepTimeout = time.Second
)

var _ contract.Keeper = (*lease)(nil)

// Keep implements contract.Keeper.
func (l *lease) Keep(ctx context.Context, d time.Duration) error {
	if most := l.backend.Limits().MaxKeep; d <= 0 || d > most {
		return lockerr.BadOption("min hold %v is not between 0 and %v", d, most)
	}
	const dated = false
	return l.keep(ctx, dated, func() time.Duration { return d })
}

// KeepUntil implements contract.Keeper.
func (l *lease) KeepUntil(ctx context.Context, end time.Time) error {
	return l.keep(ctx, contract.IsDate(end), func() time.Duration { return max(time.Until(end), time.Millisecond) })
}

// keep stores the record of a minimum hold on a quorum of nodes. Before each try it calls left to get the hold's
// remaining duration. It returns within the validity that the lease had at the start, so that a quorum has the
// record within one TTL, as the rule of internal/redis/minhold requires.
func (l *lease) keep(ctx context.Context, dated bool, left func() time.Duration) error {
	b := l.backend
	b.lockAndReadClock()
	err := l.checkHeld()
	op := protocol.Op{
		Kind:  protocol.Keep,
		Name:  l.name(),
		ID:    l.attempt.ID(),
		Token: uint64(l.token),
		Owner: l.attempt.Request().Owner,
		Dated: dated,
	}
	nextOp := func() protocol.Op {
		op.TTL = (left() + time.Millisecond - 1).Milliseconds() // rounded up
		return op
	}
	validity := l.attempt.ValidUntil().Sub(b.now)
	timeout := min(validity, max(b.cfg.ConnectWait, membership.RequestTimeout))
	if b.cfg.FailFast {
		timeout = min(timeout, membership.RequestTimeout)
	}
	l.keptUntil = b.now.Add(left() + timeout)
	b.flushAndUnlock()
	if err != nil {
		return err
	}

	// Only a node that has the lease stores the record. An extension between two tries puts the
	// lease on the nodes that lack it, and finds out if it was broken.
	views, err := b.retryUntilQuorum(ctx, "keep", timeout, nextOp, l.Extend)
	if err != nil {
		return err
	}
	b.lockAndReadClock()
	l.attempt.SetMinHold(b.now.Add(left()), dated)
	b.flushAndUnlock()
	// Copy the record to the other nodes in the background, so that the hold survives more data losses than are
	// guaranteed.
	op.Kind = protocol.Copy
	b.runPlan(ctx, func(node int) (protocol.Op, bool) { return op, views[node].Code != protocol.Done }, 0)
	return nil
}

// Unkeep implements contract.Keeper. It replaces the record with a tombstone that lasts as long, so that a late
// copy cannot restore the hold.
func (l *lease) Unkeep(ctx context.Context) error {
	b := l.backend
	b.lockAndReadClock()
	l.attempt.SetMinHold(0, false)
	left := max(l.keptUntil.Sub(b.now).Milliseconds(), 0)
	mark := protocol.Record{Name: l.name(), Freed: true, Token: uint64(l.token), Left: left}
	b.flushAndUnlock()

	_, err := b.retryUntilQuorum(ctx, "unkeep", unkeepTimeout, mark.Op, func(context.Context) error { return nil })
	if failure, ok := errors.AsType[*backend.QuorumError](err); ok {
		failure.MayRemain = true
	}
	return err
}

// LastLoss implements contract.Lease. When a loss is not restored, N - q + 1 nodes record it before any can be
// restored, and the others copy their records. One of them has voted for the lease, and has had a hello since.
func (l *lease) LastLoss() (last time.Time) {
	b := l.backend
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	for _, p := range b.peers {
		if p.lostAt.After(last) {
			last = p.lostAt
		}
	}
	return last
}

// retryUntilQuorum sends an operation to all nodes until a quorum carries it out in one try, or timeout has
// passed. After each failed try it calls repair, and gives up if that finds the lease lost or
// released. opName names the call in errors.
func (b *Backend) retryUntilQuorum(
	ctx context.Context, opName string, timeout time.Duration, nextOp func() protocol.Op, repair func(context.Context) error,
) ([]admin.View, error) {
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	deadline := b.clock.Now().Add(timeout) // unlike the context's timer, b.clock includes time spent suspended
	for {
		op := nextOp()
		views := b.runPlan(bounded, admin.Everywhere(op), b.cfg.Quorum)
		if admin.Granted(views) >= b.cfg.Quorum && b.clock.Now() < deadline {
			return views, nil
		}
		if err := repair(bounded); errors.Is(err, lockerr.ErrLost) || errors.Is(err, lockerr.ErrReleased) {
			return nil, err
		}
		if !b.sleep(bounded, keepBackoff) {
			return nil, b.roster.Failure(opName, op.Name, admin.Votes(views), b.stopReasons(ctx, b.currentOutage())...)
		}
	}
}

// sleep waits for d. It reports false if ctx ends or Close begins first.
func (b *Backend) sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
	case <-b.closing.Done():
	}
	return false
}
