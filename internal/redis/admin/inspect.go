package admin

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/wait"
)

// Inspect returns the holder of a name, and its waiters.
func (o *Operator) Inspect(ctx context.Context, name string) (backend.Status, error) {
	if err := o.CheckName(name); err != nil {
		return backend.Status{}, err
	}
	s, err := o.Holder(ctx, name)
	if err == nil {
		s.Line, s.Waiting = o.queueOf(ctx, name, s.Held, s.Votes)
	}
	return s, err
}

// Holder returns the holder of a name. It fails unless a quorum of nodes answers.
func (o *Operator) Holder(ctx context.Context, name string) (backend.Status, error) {
	views := o.Client.Execute(ctx, Everywhere(protocol.Op{Kind: protocol.Inspect, Name: name, NameReaders: true}))
	s, answered := o.status(name, views)
	if answered < o.Conf.Q {
		return s, o.Failure("inspect", name, s.Votes, NoQuorumReasons(ctx, s.Votes)...)
	}
	return s, nil
}

// maxWaitersShown is the largest number of waiters that Inspect lists.
const maxWaitersShown = 100

// queueOf returns the waiters for a name that a quorum of nodes knows, and their number. It asks each node directly,
// and assumes an empty queue if the node does not answer. It skips nodes that have just failed in votes, because each
// would cost a whole RequestTimeout.
func (o *Operator) queueOf(ctx context.Context, name string, held bool, votes []backend.Vote) (queue []backend.Waiter, waiting int) {
	ctx, ended := o.Client.Track(ctx)
	defer ended()
	replies := wait.Map(o.Members, func(m *membership.Member) (reply protocol.QueueReply) {
		if v := votes[m.Index]; v.Outcome != backend.OutcomeSilent && v.Outcome != backend.OutcomeFailed {
			reply, _ = wait.Within(ctx, membership.Timeout(m.Node), m.Node.Queue, protocol.Queue{Keys: o.Keys, Name: name, Most: maxWaitersShown})
		}
		return reply
	})
	lengths := lists.Map(replies, func(r protocol.QueueReply) int { return r.Waiting })
	slices.Sort(lengths)
	// A quorum of nodes has at least this many waiters, presumably the same ones.
	waiting = lengths[len(lengths)-o.Conf.Q]
	for _, e := range o.commonQueue(replies) {
		// A writer that has just acquired the lock is still in the queue, but is no longer waiting.
		if slices.ContainsFunc(votes, func(v backend.Vote) bool { return held && strings.HasPrefix(v.Holder, e.Waiter) }) {
			waiting--
			continue
		}
		queue = append(queue, backend.Waiter{Owner: e.Owner, Mode: backend.Mode(e.Mode), Since: TakenAt(e.Ticket, o.Wall().UnixMicro())})
	}
	return queue, max(waiting, len(queue))
}

// commonQueue returns the waiters that have a place on a quorum of nodes, in order.
func (o *Operator) commonQueue(replies []protocol.QueueReply) []protocol.Entry {
	places, entries := make(map[string]int), make(map[string]protocol.Entry)
	for _, r := range replies {
		for _, e := range r.First {
			places[e.Waiter]++
			entries[e.Waiter] = e
		}
	}
	queue := filter(slices.Collect(maps.Values(entries)), func(e protocol.Entry) bool { return places[e.Waiter] >= o.Conf.Q })
	slices.SortFunc(queue, func(x, y protocol.Entry) int {
		return cmp.Or(cmp.Compare(x.Ticket, y.Ticket), cmp.Compare(x.Waiter, y.Waiter))
	})
	return queue
}
