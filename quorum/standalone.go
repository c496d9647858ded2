package quorum

import (
	"context"
	"sync"

	"example.com/redlock/internal/redis/admin"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// ask carries a plan out, outside any attempt. It returns when enough nodes have done it, all have
// answered or are silent, or ctx has ended. So it waits for nothing if enough is 0.
func (b *Backend) ask(ctx context.Context, plan admin.Plan, enough int) []admin.View {
	views := make([]admin.View, len(b.peers))
	var errands []*client.StandaloneOp
	outcomes := make(chan struct{}, len(b.peers))
	now := b.lock()
	defer b.unlock()
	for i, p := range b.peers {
		views[i].Vote = p.vote(client.Outcome{})
		op, ask := plan(i)
		if !ask {
			continue
		}
		views[i].Vote = p.vote(client.Outcome{Response: client.ResponsePending})
		once := sync.OnceFunc(func() { outcomes <- struct{}{} }) // a late answer replaces a silence
		e := &client.StandaloneOp{Op: op, Done: func(ballot client.Outcome, a protocol.Answer) {
			views[i] = admin.View{Answer: a, Vote: p.vote(ballot), Time: p.link.Time(b.now), Quarantined: p.quarantine != nil}
			once()
		}}
		errands = append(errands, e)
		b.client.Run(now, i, e)
	}
	for open := len(errands); open > 0 && admin.Granted(views) < enough; open-- {
		b.unlock()
		select {
		case <-outcomes:
		case <-ctx.Done():
		}
		b.lock()
	}
	for _, e := range errands { // releases, copies and marks are still sent; the rest is dropped
		k := e.Op.Kind
		e.Done, e.Dropped = nil, k != protocol.Release && k != protocol.Copy && k != protocol.Free
	}
	return views
}
