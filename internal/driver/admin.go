package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/glob"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/option"
	"example.com/redlock/internal/shared/wait"
)

const (
	// adminTimeout bounds a request that no TTL applies to, so that a frozen store gives an error.
	adminTimeout = 5 * time.Second
	// lockQueryTimeout is the same for reading or breaking a lock. That may be the first request, and a resolver waits
	// 5 s for a dead nameserver.
	lockQueryTimeout = 7 * time.Second
	// listTimeout is the same for List, which may have many pages.
	listTimeout = time.Minute
)

// checkNameAndOpen returns an error if name is invalid, or if Close has started.
func (b *Backend) checkNameAndOpen(name string) error {
	return cmp.Or(b.CheckName(name), b.opErrorOrNil(context.Background(), "ask for", name, context.Cause(b.closing)))
}

// Inspect implements engine.Backend.
func (b *Backend) Inspect(ctx context.Context, name string) (s backend.Status, err error) {
	if err := b.checkNameAndOpen(name); err != nil {
		return s, err
	}
	failure := b.query(ctx, name, func(ctx context.Context) (err error) {
		s, err = b.store.Inspect(ctx, name)
		return err
	})
	if failure != nil {
		return backend.Status{Name: name, Votes: failure.Votes}, failure
	}
	s.Name = name
	s.Votes = b.statusVotes(s)
	return s, nil
}

// Peek implements engine.Backend.
func (b *Backend) Peek(ctx context.Context, r contract.PeekRequest) (result contract.PeekResult, err error) {
	if err := cmp.Or(option.CheckPeek(r, b.CheckName), b.checkNameAndOpen(r.Entrance)); err != nil {
		return result, err
	}
	failure := b.query(ctx, r.Entrance, func(ctx context.Context) (err error) {
		result, err = b.store.Peek(ctx, r)
		return err
	})
	if failure != nil {
		return contract.PeekResult{}, failure
	}
	return result, nil
}

// query sends a request that only reads the lock name, and retries it during a short outage.
func (b *Backend) query(ctx context.Context, name string, request requestFunc) *backend.QuorumError {
	err := b.stillDown(ctx, name)
	if err == nil {
		timeout := min(lockQueryTimeout, max(b.cfg.common.ConnectWait, time.Second))
		err = b.retryOrFailFast(ctx, timeout, func(ctx context.Context) error {
			return b.limiter.runWithTimeout(ctx, classQuery, adminTimeout/2, request)
		})
	}
	if err != nil {
		return b.opError(ctx, "inspect", name, err)
	}
	return nil
}

// statusVotes returns the Votes for a status that the store has reported.
func (b *Backend) statusVotes(s backend.Status) []backend.Vote {
	w := backend.Wait{Owner: s.Owner, Readers: s.Readers, Kept: s.Kept, Disputed: s.Disputed, Remaining: s.Remaining}
	return b.refusedVotes(w, s.Held)
}

// refusedVotes describes the holder in w as the single vote of the store. Callers can then read
// statuses and errors in the same way as those of a quorum of Redis nodes.
func (b *Backend) refusedVotes(w backend.Wait, held bool) []backend.Vote {
	v := backend.Vote{
		Node:      b.store.Name(),
		Outcome:   backend.OutcomeRefused,
		Owner:     w.Owner,
		Readers:   w.Readers,
		Kept:      w.Kept,
		Disputed:  w.Disputed,
		Remaining: w.Remaining,
	}
	if w.Disputed {
		v.Err = nodetext.ErrDisputed
	}
	if held {
		v.Holder = "holder" // a placeholder: the holder's real id is a secret
	}
	return []backend.Vote{v}
}

// List implements engine.Backend.
func (b *Backend) List(ctx context.Context, pattern string) ([]backend.Status, error) {
	matcher, err := glob.Parse(cmp.Or(pattern, "*"))
	if err != nil {
		return nil, lockerr.BadOption("pattern %s: %v", oneline.Quote(pattern), err)
	}
	// A quick request for an arbitrary name comes first, so that an outage need not take listTimeout to show.
	_, err = b.Inspect(ctx, "list")
	if errors.Is(err, lockerr.ErrNoQuorum) || errors.Is(err, lockerr.ErrOverloaded) || errors.Is(err, lockerr.ErrClosed) {
		failure, _ := errors.AsType[*backend.QuorumError](err)
		failure.Op = "list"
		failure.Name = pattern
		return nil, failure
	}
	var found []backend.Status
	err = b.sendOnce(ctx, classList, listTimeout, func(ctx context.Context) (err error) {
		found, err = b.store.List(ctx, matcher.Match)
		return err
	})
	for i, s := range found {
		found[i].Votes = b.statusVotes(s)
	}
	slices.SortFunc(found, func(x, y backend.Status) int { return cmp.Compare(x.Name, y.Name) })
	return found, b.opErrorOrNil(ctx, "list", pattern, err)
}

// Break implements engine.Backend.
func (b *Backend) Break(ctx context.Context, name string, now bool) error {
	if err := b.checkNameAndOpen(name); err != nil {
		return err
	}
	err := b.sendOnce(ctx, classQuery, lockQueryTimeout, func(ctx context.Context) error { return b.store.Break(ctx, name, now) })
	return b.opErrorOrNil(ctx, "break", name, err)
}

// sendOnce sends a request through the limiter, without a retry. A silent store fails it after timeout, queued or not.
func (b *Backend) sendOnce(ctx context.Context, class requestClass, timeout time.Duration, request requestFunc) error {
	return b.health.callWithTimeout(ctx, timeout, func(ctx context.Context) error {
		return b.limiter.run(ctx, class, timeout, func() error { return request(ctx) })
	})
}

// Nodes implements engine.Backend.
func (b *Backend) Nodes(ctx context.Context) []backend.NodeState {
	return b.nodeStates(ctx, b.store.Nodes)
}

// Init implements engine.Backend. It waits for the pause of a Pauser, or ends it with Force. It refuses the other
// options with ErrUnsupported, because they apply only to Redis.
func (b *Backend) Init(ctx context.Context, o backend.InitOptions) []backend.NodeState {
	if o.Durable || o.Forgetful {
		err := fmt.Errorf("%w: the options durable and forgetful are for Redis only", lockerr.ErrUnsupported)
		return []backend.NodeState{{Node: b.store.Name(), Standing: backend.StandingUnfit, Err: err}}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(b.closing, func() { cancel(context.Cause(b.closing)) })()
	if o.Force {
		return b.awaitNodes(ctx, b.forceInit)
	}
	return b.awaitPause(ctx, b.awaitNodes(ctx, b.store.Init))
}

// awaitNodes is nodeStates, but retries for ConnectWait while a node is unreachable or read-only, except with FailFast.
func (b *Backend) awaitNodes(ctx context.Context, query func(context.Context) []backend.NodeState) []backend.NodeState {
	if b.cfg.failFast {
		return b.nodeStates(ctx, query)
	}
	return wait.Nodes(ctx, b.cfg.common.ConnectWait, b.cfg.Logger, func() []backend.NodeState { return b.nodeStates(ctx, query) })
}

// nodeStates calls query, which is Store.Nodes or Store.Init, with a timeout. It fills in each
// Standing that the store has left empty.
func (b *Backend) nodeStates(ctx context.Context, query func(context.Context) []backend.NodeState) []backend.NodeState {
	if err := context.Cause(b.closing); err != nil {
		return []backend.NodeState{{Node: b.store.Name(), Standing: backend.StandingUnreachable, Err: err}}
	}
	bounded := b.health.withTimeout(ctx, adminTimeout)
	defer bounded.stop()
	states := query(bounded)
	for i := range states {
		if states[i].Standing == "" {
			b.deriveStanding(&states[i])
		}
	}
	return states
}

// deriveStanding sets s.Standing according to s.Err.
func (b *Backend) deriveStanding(s *backend.NodeState) {
	switch pause := pauseOf(s.Err); {
	case s.Err == nil:
		s.Standing = backend.StandingOK
	case pause != nil:
		s.Standing = backend.StandingQuarantined
		s.Left = pause.Left
	case isOutage(s.Err):
		s.Standing = backend.StandingUnreachable
		// Only the text is passed on, so that errors.Is does not take our timeout for the caller's.
		s.Err = noQuorumError{errors.New(rewordTimeout(s.Err, b.cfg.logins).Error())}
	default:
		s.Standing = backend.StandingUnfit
	}
}
