package quorum

import (
	"context"
	"sync"

	"example.com/redlock/backend"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
)

// ask carries op out at every node, and waits for the answers up to a node's timeout or ctx. It
// does not need the nodes to vote. With ids it names another lease at each, and leaves out the
// nodes that have none.
func (b *Backend) ask(ctx context.Context, op protocol.Op, ids []string) ([]backend.Vote, []view) {
	votes, views := make([]backend.Vote, len(b.peers)), make([]view, len(b.peers))
	var errands []*core.Errand
	outcomes := make(chan struct{}, len(b.peers))
	now := b.lock()
	for i, p := range b.peers {
		votes[i] = p.vote(core.Ballot{})
		if ids != nil {
			if op.ID = ids[i]; op.ID == "" {
				continue
			}
		}
		once := sync.OnceFunc(func() { outcomes <- struct{}{} }) // a late answer replaces a silence
		e := &core.Errand{Op: op, Done: func(ballot core.Ballot, a protocol.Answer) {
			votes[i], views[i] = p.vote(ballot), view{a, p.link.Time(b.now)}
			once()
		}}
		errands = append(errands, e)
		b.client.Run(now, i, e)
	}
	b.unlock()
	for range errands {
		select {
		case <-outcomes:
		case <-ctx.Done():
		}
	}
	b.lock()
	defer b.unlock()
	for _, e := range errands { // the caller is told that the rest was not done; a release is wanted all the same
		e.Done, e.Dropped = nil, op.Kind != protocol.Release
	}
	return votes, views
}

func (b *Backend) surveyError(op, name string, votes []backend.Vote, reasons ...error) error {
	return &backend.QuorumError{Op: op, Name: name, Need: b.cfg.Quorum, Votes: votes, Reasons: reasons}
}

// Inspect implements backend.Backend.
func (b *Backend) Inspect(ctx context.Context, name string) (backend.Status, error) {
	if err := b.CheckName(name); err != nil {
		return backend.Status{}, err
	}
	s, err := b.holderOf(ctx, name)
	if err == nil {
		s.Line, s.Waiting = b.lineOf(ctx, name, s.Held, s.Votes)
	}
	return s, err
}

// holderOf says who has a name.
func (b *Backend) holderOf(ctx context.Context, name string) (backend.Status, error) {
	votes, views := b.ask(ctx, protocol.Op{Kind: protocol.Inspect, Name: name}, nil)
	s, answered := b.status(name, votes, views)
	if answered < b.cfg.Quorum {
		return s, b.surveyError("inspect", name, votes, append(ctxReasons(ctx), backend.ErrNoQuorum)...)
	}
	return s, nil
}

// Break implements backend.Backend. It looks first, and then breaks what it saw:
// a request that arrives late does not hit the next holder.
func (b *Backend) Break(ctx context.Context, name string, now bool) error {
	if err := b.CheckName(name); err != nil {
		return err
	}
	votes, seen := b.ask(ctx, protocol.Op{Kind: protocol.Inspect, Name: name}, nil)
	ids := make([]string, len(seen))
	broken, absent, foreign := 0, 0, 0
	for i, a := range seen {
		switch a.Code {
		case protocol.Absent:
			absent++
		case protocol.Held, protocol.Broken:
			ids[i] = a.Holder
		case protocol.Foreign, protocol.WrongType:
			foreign++
		}
	}
	breaks, _ := b.ask(ctx, protocol.Op{Kind: protocol.Break, Name: name, Now: now}, ids)
	for i, v := range breaks {
		if ids[i] == "" {
			continue
		}
		votes[i] = v
		if v.Outcome == backend.OutcomeGranted {
			broken++
		}
	}
	switch {
	case max(broken, absent) > len(seen)-b.cfg.Quorum:
		// No quorum is left to extend at, whatever is joined meanwhile; or there
		// was none that held it.
		return nil
	case foreign > len(seen)-b.cfg.Quorum:
		return b.surveyError("break", name, votes, backend.ErrForeignKey)
	}
	return b.surveyError("break", name, votes, append(ctxReasons(ctx), backend.ErrNoQuorum)...)
}

// ReleaseHandle implements backend.Backend.
func (b *Backend) ReleaseHandle(ctx context.Context, handle string) error {
	h, err := backend.DecodeHandle(handle)
	if err != nil {
		return err
	}
	if err := b.CheckName(h.Name); err != nil {
		return err
	}
	votes, answers := b.ask(ctx, protocol.Op{Kind: protocol.Release, Name: h.Name, ID: h.ID}, nil)
	freed, free := 0, 0
	for _, a := range answers {
		switch a.Code {
		case protocol.Done:
			freed++
			free++
		case protocol.Absent, protocol.Held, protocol.Broken, protocol.Foreign, protocol.WrongType:
			free++
		}
	}
	switch {
	case free < b.cfg.Quorum:
		reasons := append(ctxReasons(ctx), backend.ErrNoQuorum)
		return &backend.QuorumError{
			Op: "release", Name: h.Name, Need: b.cfg.Quorum, Votes: votes, Reasons: reasons, MayRemain: true,
		}
	case freed+len(answers)-free < b.cfg.Quorum:
		// Also with the nodes that said nothing, no quorum had it any more.
		return b.surveyError("release", h.Name, votes, backend.ErrLost)
	}
	return nil
}
