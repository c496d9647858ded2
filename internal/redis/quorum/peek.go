package quorum

import (
	"cmp"
	"context"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/option"
)

// minPeekGrace is the shortest wait for the remaining nodes after a quorum has disagreed about a slot.
const minPeekGrace = 3 * time.Millisecond

// peekRound is one peek at all nodes. It bypasses the machine, because it needs no hello and grants nothing.
// Backend.mu guards it.
type peekRound struct {
	backend *Backend
	request protocol.Queue
	nodes   []peekResult
	// changed gets a signal for each request that has ended.
	changed chan struct{}
	// ended is set once the caller has stopped waiting.
	ended bool
}

// peekResult is one node's part in a peekRound. It is zero if the node has not been asked.
type peekResult struct {
	pending bool
	reply   *protocol.PeekReply
	err     error
}

// Peek implements engine.Backend.
func (b *Backend) Peek(ctx context.Context, req contract.PeekRequest) (contract.PeekResult, error) {
	if err := option.CheckPeek(req, b.CheckName); err != nil {
		return contract.PeekResult{}, err
	}
	slots := slices.Clone(req.Slots) // the request to a slow node outlasts the call
	r := &peekRound{
		backend: b,
		request: protocol.Queue{Keys: b.keys, Name: req.Entrance, Most: req.Depth(), Peek: &protocol.Peek{Slots: slots, Client: b.id}},
		nodes:   make([]peekResult, len(b.peers)),
		changed: make(chan struct{}, len(b.peers)),
	}
	b.lockAndReadClock()
	defer b.flushAndUnlock()
	defer r.end()
	began := b.now
	if !r.awaitQuorum(ctx, cmp.Or(req.TTL, b.cfg.MaxTTL)) {
		return contract.PeekResult{}, r.failure(ctx)
	}
	r.await(ctx, max(b.now.Sub(began), minPeekGrace), func() bool {
		_, pending := r.count()
		return pending == 0 || !slices.Contains(r.slots(), contract.SlotUnsure)
	})
	return r.view(), nil
}

// awaitQuorum asks the nodes, and reports whether a quorum has answered. Nodes that have been failing or slow
// are asked only if the others are not enough.
func (r *peekRound) awaitQuorum(ctx context.Context, ttl time.Duration) bool {
	b := r.backend
	if r.stopped(ctx) {
		return false
	}
	if !b.onlyInspects() { // a read-only hello would delay the hello of the first Acquire
		b.startDueHellos()
	}
	decided := func() bool {
		answered, pending := r.count()
		return answered >= b.cfg.Quorum || answered+pending < b.cfg.Quorum
	}
	began, timeout := b.now, b.machine.Timeout(b.now, ttl)
	r.ask((*peer).answersPeeks)
	r.await(ctx, timeout, decided)
	if r.hasQuorum() || r.stopped(ctx) {
		return r.hasQuorum()
	}
	r.ask((*peer).mayBeUp)
	if !b.knowsOutage(nil) {
		timeout = max(timeout, b.cfg.ConnectWait-b.now.Sub(began))
	}
	r.await(ctx, timeout, decided)
	return r.hasQuorum()
}

// await releases b.mu until done reports true, d has passed, or the peek is stopped.
func (r *peekRound) await(ctx context.Context, d time.Duration, done func() bool) {
	b := r.backend
	timer := time.NewTimer(d)
	defer timer.Stop()
	for expired := false; !expired && !done() && !r.stopped(ctx); {
		b.flushAndUnlock()
		select {
		case <-r.changed:
		case <-ctx.Done():
		case <-b.closing.Done():
		case <-timer.C:
			expired = true
		}
		b.lockAndReadClock()
	}
}

func (r *peekRound) stopped(ctx context.Context) bool {
	return ctx.Err() != nil || r.backend.isClosed()
}

func (r *peekRound) count() (answered, pending int) {
	for _, n := range r.nodes {
		if n.reply != nil {
			answered++
		} else if n.pending {
			pending++
		}
	}
	return answered, pending
}

func (r *peekRound) hasQuorum() bool {
	answered, _ := r.count()
	return answered >= r.backend.cfg.Quorum
}

// slots returns the state of each slot according to the replies so far. A slot is free if a quorum has
// neither a lease nor a minimum hold for it, and taken if too few nodes are left for such a quorum.
// Otherwise only a round can tell.
func (r *peekRound) slots() []contract.SlotState {
	quorum := r.backend.cfg.Quorum
	answered, _ := r.count()
	states := make([]contract.SlotState, len(r.request.Peek.Slots))
	for i := range states {
		taken := lists.Count(r.nodes, func(n peekResult) bool { return n.reply != nil && n.reply.Taken[i] })
		switch {
		case answered-taken >= quorum:
			states[i] = contract.SlotFree
		case taken > len(r.nodes)-quorum:
			states[i] = contract.SlotTaken
		default:
			states[i] = contract.SlotUnsure
		}
	}
	return states
}

// view combines the replies. It uses the longest queue, because a node may have missed or lost places.
func (r *peekRound) view() contract.PeekResult {
	var longest protocol.PeekReply
	for _, n := range r.nodes {
		if n.reply != nil && n.reply.Queued > longest.Queued {
			longest = *n.reply
		}
	}
	own := longest.Own
	if r.backend.machine.HasAttempt(longest.Holder) && !slices.Contains(own, 0) { // a stored lease does not identify its client
		own = append([]int{0}, own...)
	}
	return contract.PeekResult{Slots: r.slots(), Queued: longest.Queued, Own: own}
}

// failure returns the error of a peek that no quorum has answered.
func (r *peekRound) failure(ctx context.Context) error {
	b := r.backend
	votes := make([]backend.Vote, len(r.nodes))
	for i, p := range b.peers {
		switch err := cmp.Or(r.nodes[i].err, p.whyDown()); {
		case r.nodes[i].reply != nil:
			votes[i] = backend.Vote{Node: p.node.Name(), Outcome: backend.OutcomeGranted}
		case err != nil:
			votes[i] = backend.Vote{Node: p.node.Name(), Outcome: backend.OutcomeFailed, Err: err}
		default:
			votes[i] = p.vote(client.Outcome{Response: client.ResponsePending})
		}
	}
	var outage error
	if !r.stopped(ctx) || b.knowsOutage(nil) {
		outage = lockerr.ErrNoQuorum
	}
	return b.roster.Failure("inspect", r.request.Name, votes, b.stopReasons(ctx, outage)...)
}
