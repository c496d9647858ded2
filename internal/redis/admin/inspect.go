package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// Inspect says who has a name, and who waits for it.
func (o *Operator) Inspect(ctx context.Context, name string) (backend.Status, error) {
	if err := o.CheckName(name); err != nil {
		return backend.Status{}, err
	}
	s, err := o.Holder(ctx, name)
	if err == nil {
		s.Line, s.Waiting = o.lineOf(ctx, name, s.Held, s.Votes)
	}
	return s, err
}

// Holder says who has a name.
func (o *Operator) Holder(ctx context.Context, name string) (backend.Status, error) {
	views := o.Client.Execute(ctx, Everywhere(protocol.Op{Kind: protocol.Inspect, Name: name}))
	s, answered := o.status(name, views)
	if answered < o.Conf.Q {
		return s, o.Failure("inspect", name, s.Votes, append(wait.Reasons(ctx), backend.ErrNoQuorum)...)
	}
	return s, nil
}

// maxLineShown is how many of a line Inspect tells of.
const maxLineShown = 100

// lineOf tells who waits for a name, as far as a quorum of nodes knows of them. Each node
// is asked directly, and one that does not tell has none. One that did not answer just
// now, when votes were asked for, is left out: it would be waited for as for a greeting.
func (o *Operator) lineOf(ctx context.Context, name string, held bool, votes []backend.Vote) (line []backend.Waiter, waiting int) {
	ctx, ended := o.Client.Track(ctx)
	defer ended()
	replies := wait.Map(o.Members, func(m *membership.Member) (reply protocol.LineReply) {
		if v := votes[m.Index]; v.Outcome != backend.OutcomeSilent && v.Outcome != backend.OutcomeFailed {
			reply, _ = wait.Within(ctx, membership.RequestTimeout, m.Node.Line, protocol.Line{Keys: o.Keys, Name: name, Most: maxLineShown})
		}
		return reply
	})
	lengths := collect(replies, func(r protocol.LineReply) int { return r.Waiting })
	slices.Sort(lengths)
	// So many stand at a quorum of nodes, if they are the same.
	waiting = lengths[len(lengths)-o.Conf.Q]
	for _, e := range o.commonLine(replies) {
		// A writer that has just won has not left yet.
		if slices.ContainsFunc(votes, func(v backend.Vote) bool { return held && strings.HasPrefix(v.Holder, e.Waiter) }) {
			waiting--
			continue
		}
		line = append(line, backend.Waiter{Owner: e.Owner, Mode: backend.Mode(e.Mode), Since: takenAt(e.Ticket, o.Wall().UnixMicro())})
	}
	return line, max(waiting, len(line))
}

// commonLine returns who stands at a quorum of nodes, in order.
func (o *Operator) commonLine(replies []protocol.LineReply) []protocol.Entry {
	places, entries := make(map[string]int), make(map[string]protocol.Entry)
	for _, r := range replies {
		for _, e := range r.First {
			places[e.Waiter]++
			entries[e.Waiter] = e
		}
	}
	var line []protocol.Entry
	for waiter, e := range entries {
		if places[waiter] >= o.Conf.Q {
			line = append(line, e)
		}
	}
	slices.SortFunc(line, func(x, y protocol.Entry) int {
		return cmp.Or(cmp.Compare(x.Ticket, y.Ticket), cmp.Compare(x.Waiter, y.Waiter))
	})
	return line
}
