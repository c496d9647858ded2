package operator

import (
	"context"
	"slices"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/internal/roster"
	"example.com/redlock/internal/wait"
)

// Break ends the lease of a name, and its keeping. It looks first, and then breaks what it saw:
// a request that arrives late does not hit the next holder.
func (o *Operator) Break(ctx context.Context, name string, now bool) error {
	if err := o.CheckName(name); err != nil {
		return err
	}
	look := func(k protocol.Kind) []View { return o.Client.Ask(ctx, Everywhere(protocol.Op{Kind: k, Name: name})) }
	seen := wait.Map([]protocol.Kind{protocol.Inspect, protocol.Recall}, look)
	leases, records := seen[0], seen[1]
	latest := slices.Max(collect(slices.Concat(seen...), func(v View) uint64 { return v.Token }))
	held := slices.ContainsFunc(leases, View.breakable)
	if err := o.breakLease(ctx, name, now, leases); err != nil {
		return err
	}
	if held { // the holder may have had the name kept since the look
		records = look(protocol.Recall)
	}
	return o.free(ctx, name, records, latest)
}

func (o *Operator) breakLease(ctx context.Context, name string, now bool, seen []View) error {
	breaks := o.Client.Ask(ctx, func(node int) (protocol.Op, bool) {
		return protocol.Op{Kind: protocol.Break, Name: name, ID: seen[node].Holder, Now: now}, seen[node].breakable()
	})
	broken, absent, foreign := 0, 0, 0
	for node, v := range seen {
		switch {
		case v.breakable():
			seen[node] = breaks[node]
			broken += count(breaks[node].Vote.Outcome == backend.OutcomeGranted)
		case v.Code == protocol.Absent, v.Holder == protocol.KeptHolder:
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
	return (v.Code == protocol.Held || v.Code == protocol.Broken) && v.Holder != "" && v.Holder != protocol.KeptHolder
}
