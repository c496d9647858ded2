package admin

import (
	"context"
	"fmt"
	"slices"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

var errHolderChanged = fmt.Errorf("%w: the lease changed hands meanwhile, and the new one was not broken", backend.ErrHeld)

// Break ends the lease of a name, and its keeping. It looks first, and then breaks what it saw:
// a request that arrives late does not hit the next holder.
func (o *Operator) Break(ctx context.Context, name string, now bool) error {
	if err := o.CheckName(name); err != nil {
		return err
	}
	look := func(k protocol.Kind) []View {
		return o.Client.Execute(ctx, Everywhere(protocol.Op{Kind: k, Name: name}))
	}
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
	return o.freeKeptName(ctx, name, records, latest)
}

// breakLease breaks every lease that a node has shown. It succeeds once more than N − q nodes
// have answered for each: they neither extend it nor let it join, so no quorum is left for it.
func (o *Operator) breakLease(ctx context.Context, name string, now bool, seen []View) error {
	holders := breakableHolders(seen)
	// A node that shows a new holder bars nothing of use, whatever it showed at the look.
	renamed := make(map[int]bool)
	votes := Votes(seen)
	for _, holder := range holders {
		breaks := o.Client.Execute(ctx, func(node int) (protocol.Op, bool) {
			return protocol.Op{Kind: protocol.Break, Name: name, ID: holder, Now: now}, seen[node].answered()
		})
		for node, v := range breaks {
			if v.breakable() && !slices.Contains(holders, v.Holder) {
				renamed[node] = true
			}
			if seen[node].answered() && !v.answered() {
				seen[node], votes[node] = v, v.Vote
			} else if v.Code == protocol.Done {
				votes[node] = v.Vote
			}
		}
	}
	answered, blind, foreign := 0, 0, 0
	for node, v := range seen {
		answered += oneIf(v.answered())
		if v.answered() && !v.breakable() && v.Quarantined {
			blind++
			votes[node].Outcome, votes[node].Err = backend.OutcomeQuarantined, backend.ErrQuarantined
		}
		foreign += oneIf(v.Code == protocol.Foreign || v.Code == protocol.WrongType)
	}
	spare := len(seen) - o.Conf.Q
	switch {
	case foreign > spare, answered > spare && answered-foreign <= spare:
		return o.Failure("break", name, votes, backend.ErrForeignKey)
	case answered > spare && answered-len(renamed) <= spare: // a takeover gives the same holder another id
		return o.Failure("break", name, votes, errHolderChanged)
	case answered == len(seen), answered-blind > spare: // else a node that did not answer may have what these forgot
		return nil
	}
	return o.Failure("break", name, votes, append(wait.Reasons(ctx), backend.ErrNoQuorum)...)
}

// breakableHolders returns the leases that the nodes show, each once.
func breakableHolders(seen []View) (holders []string) {
	for _, v := range seen {
		if v.breakable() && !slices.Contains(holders, v.Holder) {
			holders = append(holders, v.Holder)
		}
	}
	return holders
}

// answered tells that the node has carried out a look or a break.
func (v View) answered() bool {
	return v.Code == protocol.Done || v.Code == protocol.Absent || v.Code.Taken()
}

// breakable tells that the node shows a lease of ours, and which.
func (v View) breakable() bool {
	return (v.Code == protocol.Held || v.Code == protocol.Broken) && v.Holder != "" && v.Holder != protocol.KeptHolder
}
