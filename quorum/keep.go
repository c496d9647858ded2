package quorum

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/admin"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
)

const (
	// keepAgain is the pause before nodes are asked again that gave no quorum.
	keepAgain = 50 * time.Millisecond
	// unkeepLimit is how long Unkeep tries.
	unkeepLimit = time.Second
)

var _ backend.Keeper = (*lease)(nil)

// Keep implements backend.Keeper. It ends within the validity that the lease had at the start. So
// a quorum has the record within one TTL, as internal/redis/minhold asks.
func (l *lease) Keep(ctx context.Context, d time.Duration) error {
	b := l.backend
	if most := b.Limits().MaxKeep; d <= 0 || d > most {
		return backend.BadOption("min hold %v is not between 0 and %v", d, most)
	}
	b.lock()
	err, r := l.check(), l.attempt.Request()
	op := protocol.Op{
		Kind: protocol.Keep, Name: r.Name, ID: l.attempt.ID(), Token: uint64(l.token), Owner: r.Owner,
		TTL: (d + time.Millisecond - 1).Milliseconds(),
	}
	limit := min(l.attempt.ValidUntil().Sub(b.now), max(b.cfg.ConnectWait, membership.RequestTimeout))
	l.keptUntil = b.now.Add(d + limit)
	b.unlock()
	if err != nil {
		return err
	}
	// An extension stores the lease on nodes that miss it, and finds out if it is broken.
	views, err := b.insist(ctx, "keep", limit, op, l.Extend)
	if err == nil { // a name that all nodes keep survives more than the rule promises
		op.Kind = protocol.Copy
		b.ask(ctx, func(node int) (protocol.Op, bool) { return op, views[node].Code != protocol.Done }, 0)
	}
	return err
}

// Unkeep implements backend.Keeper.
func (l *lease) Unkeep(ctx context.Context) error {
	b := l.backend
	now := b.lock()
	mark := protocol.Record{Name: l.name(), Freed: true, Token: uint64(l.token), Left: max(l.keptUntil.Sub(now).Milliseconds(), 0)}
	b.unlock()
	_, err := b.insist(ctx, "unkeep", unkeepLimit, mark.Op(), func(context.Context) error { return nil })
	if failed, ok := errors.AsType[*backend.QuorumError](err); ok {
		failed.MayRemain = true
	}
	return err
}

// insist asks all nodes for op until a quorum does it in one try, up to limit. Between two tries
// it calls mend, and gives up if that finds the lease ended.
func (b *Backend) insist(
	ctx context.Context, what string, limit time.Duration, op protocol.Op, mend func(context.Context) error,
) ([]admin.View, error) {
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	end := b.clock.Now().Add(limit) // timers do not count a suspension of the machine
	for {
		views := b.ask(bounded, admin.Everywhere(op), b.cfg.Quorum)
		if admin.Granted(views) >= b.cfg.Quorum && b.clock.Now() < end {
			return views, nil
		}
		if err := mend(bounded); errors.Is(err, backend.ErrLost) || errors.Is(err, backend.ErrReleased) {
			return nil, err
		}
		select {
		case <-time.After(keepAgain):
			continue
		case <-bounded.Done():
		case <-b.closing.Done():
		}
		return nil, b.roster.Failure(what, op.Name, admin.Votes(views), b.stopReasons(ctx, nil)...)
	}
}
