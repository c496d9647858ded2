package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/glob"
	"example.com/redlock/internal/shared/oneline"
	"example.com/redlock/internal/shared/wait"
)

const (
	// askLimit bounds what an operator asks, so that a frozen store gives an error.
	askLimit = 5 * time.Second
	// listLimit is the same for List, which may have many pages.
	listLimit = time.Minute
)

// admit reports whether the store may be asked about a name.
func (b *Backend) admit(name string) error {
	return cmp.Or(b.CheckName(name), b.explain(context.Background(), "ask for", name, context.Cause(b.closing)))
}

// Inspect implements backend.Backend.
func (b *Backend) Inspect(ctx context.Context, name string) (s backend.Status, err error) {
	if err := b.admit(name); err != nil {
		return s, err
	}
	err = retry(ctx, min(askLimit, max(b.cfg.common.ConnectWait, time.Second)), func(ctx context.Context) (err error) {
		s, err = wait.Within(ctx, askLimit/2, b.store.Inspect, name)
		return err
	})
	if err != nil {
		failure := b.failure(ctx, "inspect", name, err)
		return backend.Status{Name: name, Votes: failure.Votes}, failure
	}
	s.Name, s.Votes = name, b.votes(s)
	return s, nil
}

func (b *Backend) votes(s backend.Status) []backend.Vote {
	return b.refusal(backend.Wait{Owner: s.Owner, Readers: s.Readers, Kept: s.Kept, Remaining: s.Remaining}, s.Held)
}

// refusal is the store's vote on a name, as a node of a quorum would give it.
func (b *Backend) refusal(w backend.Wait, held bool) []backend.Vote {
	v := backend.Vote{
		Node: b.store.Name(), Outcome: backend.OutcomeRefused, Owner: w.Owner, Readers: w.Readers, Kept: w.Kept, Remaining: w.Remaining,
	}
	if held {
		v.Holder = "holder" // its id is a secret
	}
	return []backend.Vote{v}
}

// List implements backend.Backend.
func (b *Backend) List(ctx context.Context, pattern string) ([]backend.Status, error) {
	matcher, err := glob.Parse(cmp.Or(pattern, "*"))
	if err != nil {
		return nil, backend.BadOption("pattern %s: %v", oneline.Quote(pattern), err)
	}
	if _, err := b.Inspect(ctx, "list"); errors.Is(err, backend.ErrNoQuorum) || errors.Is(err, backend.ErrClosed) { // an outage need not take listLimit
		failure, _ := errors.AsType[*backend.QuorumError](err)
		failure.Op, failure.Name = "list", pattern
		return nil, failure
	}
	found, err := wait.Within(ctx, listLimit, b.store.List, matcher.Match)
	for i, s := range found {
		found[i].Votes = b.votes(s)
	}
	slices.SortFunc(found, func(x, y backend.Status) int { return cmp.Compare(x.Name, y.Name) })
	return found, b.explain(ctx, "list", pattern, err)
}

// Break implements backend.Backend.
func (b *Backend) Break(ctx context.Context, name string, now bool) error {
	if err := b.admit(name); err != nil {
		return err
	}
	bounded, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	return b.explain(ctx, "break", name, b.store.Break(bounded, name, now))
}

// Nodes implements backend.Backend.
func (b *Backend) Nodes(ctx context.Context) []backend.NodeState {
	return b.describe(ctx, b.store.Nodes)
}

// Init implements backend.Backend. Its options are about quarantines, and ErrUnsupported.
func (b *Backend) Init(ctx context.Context, o backend.InitOptions) []backend.NodeState {
	if o != (backend.InitOptions{}) {
		err := fmt.Errorf("%w: force, durable and forgetful are for Redis", backend.ErrUnsupported)
		return []backend.NodeState{{Node: b.store.Name(), Standing: "unfit", Err: err}}
	}
	return b.describe(ctx, b.store.Init)
}

// describe bounds ask, and fills in the standing of a node from its error if the store has not.
func (b *Backend) describe(ctx context.Context, ask func(context.Context) []backend.NodeState) []backend.NodeState {
	if err := context.Cause(b.closing); err != nil {
		return []backend.NodeState{{Node: b.store.Name(), Standing: "unreachable", Err: err}}
	}
	ctx, cancel := context.WithTimeout(ctx, askLimit)
	defer cancel()
	states := ask(ctx)
	for i := range states {
		switch s := &states[i]; {
		case s.Standing != "":
		case s.Err == nil:
			s.Standing = "ok"
		case isOutage(s.Err):
			s.Standing, s.Err = "unreachable", unavailable{errors.New(worded(s.Err).Error())} // its timeout is not the caller's
		default:
			s.Standing = "unfit"
		}
	}
	return states
}
