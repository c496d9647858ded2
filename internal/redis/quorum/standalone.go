package quorum

import (
	"context"
	"sync"

	"example.com/redlock/internal/redis/admin"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
)

// runPlan sends each node the operation that plan has for it, outside any attempt, and returns a
// view for each node. It returns as soon as one of these holds:
//
//   - enough nodes have carried their operation out, so at once if enough is 0;
//   - every node has answered or timed out;
//   - ctx has ended.
func (b *Backend) runPlan(ctx context.Context, plan admin.Plan, enough int) []admin.View {
	views := make([]admin.View, len(b.peers)) // guarded by b.mu
	finished := make(chan struct{}, len(b.peers))
	var ops []*client.StandaloneOp

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	for i, p := range b.peers {
		if op, ok := plan(i); ok {
			ops = append(ops, p.startStandalone(op, &views[i], finished))
		} else {
			views[i].Vote = p.vote(client.Outcome{})
		}
	}
	for pending := len(ops); pending > 0 && admin.Granted(views) < enough; pending-- {
		b.flushAndUnlock()
		select {
		case <-finished:
		case <-ctx.Done(): // the remaining iterations do not block either, so the loop ends at once
		}
		b.lockAndReadClock()
	}
	for _, op := range ops {
		op.Done = nil // the caller owns views from here on
		op.Dropped = !outlivesCaller(op.Op.Kind)
	}
	return views
}

// startStandalone queues op for the node. Each outcome is written to view, where a late answer
// replaces a timeout. Only the first is signalled on finished. b.mu is held.
func (p *peer) startStandalone(op protocol.Op, view *admin.View, finished chan<- struct{}) *client.StandaloneOp {
	b := p.backend
	view.Vote = p.vote(client.Outcome{Response: client.ResponsePending})
	signal := sync.OnceFunc(func() { finished <- struct{}{} })
	standalone := &client.StandaloneOp{Op: op, Expiring: true, Done: func(outcome client.Outcome, answer protocol.Answer) {
		*view = admin.View{Answer: answer, Vote: p.vote(outcome), Time: p.link.Time(b.now), Quarantined: p.quarantine != nil || p.inspected}
		signal()
	}}
	if p.quarantine != nil { // the view must not show a quarantine that has ended
		p.markNeeded()
	}
	b.machine.Run(b.now, p.Index, standalone)
	return standalone
}

// outlivesCaller reports whether an operation of kind k is still sent after its caller has stopped waiting. That
// applies to a release, and to copying or freeing a minimum hold, because these should reach every node.
func outlivesCaller(k protocol.Kind) bool {
	return k == protocol.Release || k == protocol.Copy || k == protocol.Free
}
