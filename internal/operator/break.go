package operator

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/internal/roster"
)

// Break ends the lease of a name. It looks first, and then breaks what it saw:
// a request that arrives late does not hit the next holder.
func (o *Operator) Break(ctx context.Context, name string, now bool) error {
	if err := o.CheckName(name); err != nil {
		return err
	}
	seen := o.Client.Ask(ctx, Everywhere(protocol.Op{Kind: protocol.Inspect, Name: name}))
	breaks := o.Client.Ask(ctx, func(node int) (protocol.Op, bool) {
		return protocol.Op{Kind: protocol.Break, Name: name, ID: seen[node].Holder, Now: now}, seen[node].breakable()
	})
	broken, absent, foreign := 0, 0, 0
	for node, v := range seen {
		switch {
		case v.breakable():
			seen[node] = breaks[node]
			broken += count(breaks[node].Vote.Outcome == backend.OutcomeGranted)
		case v.Code == protocol.Absent:
			absent++
		case v.Code == protocol.Foreign, v.Code == protocol.WrongType:
			foreign++
		}
	}
	switch {
	case max(broken, absent) > len(seen)-o.Conf.Q:
		// No quorum is left to extend at, whatever is joined meanwhile; or there
		// was none that held it.
		return nil
	case foreign > len(seen)-o.Conf.Q:
		return o.Failure("break", name, Votes(seen), backend.ErrForeignKey)
	}
	return o.Failure("break", name, Votes(seen), append(roster.CtxReasons(ctx), backend.ErrNoQuorum)...)
}

// breakable tells that the node shows a lease of ours, and which.
func (v View) breakable() bool {
	return (v.Code == protocol.Held || v.Code == protocol.Broken) && v.Holder != ""
}
