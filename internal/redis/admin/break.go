package admin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/lists"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/wait"
)

var errHolderChanged = fmt.Errorf("%w: the lease changed hands in the meantime, and the new lease was not broken", lockerr.ErrHeld)

// Break ends a lock's lease and its minimum hold. It inspects the lock first and breaks only what it saw, so that a
// delayed request cannot affect the next holder.
func (o *Operator) Break(ctx context.Context, name string, now bool) error {
	if err := o.CheckName(name); err != nil {
		return err
	}
	readAll := func(k protocol.Kind) []View {
		return o.Client.Execute(ctx, Everywhere(protocol.Op{Kind: k, Name: name}))
	}
	seen := wait.Map([]protocol.Kind{protocol.Inspect, protocol.Recall}, readAll)
	leases := seen[0]
	records := seen[1]
	latest := slices.Max(lists.Map(slices.Concat(seen...), func(v View) uint64 { return v.Token }))
	held := slices.ContainsFunc(leases, View.breakable)
	if err := o.breakLease(ctx, name, now, leases); err != nil {
		return err
	}
	if held { // the holder may have stored a minimum hold since the first read
		records = readAll(protocol.Recall)
	}
	if err := o.breakMinHold(ctx, name, records, latest); err != nil {
		return err
	}
	return o.checkNoHolderReturns(ctx, name, leases)
}

// checkNoHolderReturns returns an error if a quorum of nodes may have lost a lease that its holder can still reclaim.
// Break cannot bar such a lease, because it does not know its id. seen are the answers to Inspect.
//
// It does not rely on View.Quarantined, because an answer may arrive before the hello that finds the loss.
func (o *Operator) checkNoHolderReturns(ctx context.Context, name string, seen []View) error {
	doubtful := filter(o.Members, func(m *membership.Member) bool { return seen[m.Index].answered() })
	if len(doubtful) < o.Conf.Q || o.BestEffort || o.Keys.Plain {
		return nil
	}
	states := make([]backend.NodeState, len(o.Members))
	replies := make([]protocol.HelloReply, len(o.Members))
	wait.Each(doubtful, func(m *membership.Member) { // a silent node would cost another timeout
		states[m.Index], replies[m.Index] = o.helloAs(ctx, m, protocol.IntentReadOnly)
	})
	clocks := membership.StampOf(replies, o.Clocks())
	waits := lists.Map(doubtful, func(m *membership.Member) time.Duration {
		return o.reclaimableFor(seen[m.Index], states[m.Index], replies[m.Index], clocks)
	})
	slices.Sort(waits)
	left := waits[len(waits)-o.Conf.Q]
	// A quarantine outlasts the leases by half of max-ttl. The margin lets a break succeed that is repeated as advised,
	// although the time that has passed unwatched counts a little less.
	if left <= o.MaxTTL/4 {
		return nil
	}
	remedy := fmt.Sprintf("repeat the break in %d s", (left+time.Second-1)/time.Second)
	unchecked := slices.IndexFunc(doubtful, func(m *membership.Member) bool { return replies[m.Index].Standing == "" })
	switch {
	case unchecked >= 0:
		s := states[doubtful[unchecked].Index]
		return unavailable("redlock: break %q: it is not known whether a holder could reclaim the lock: %s: %w", name, s.Node, s.Err)
	case o.InUse(): // the operator has more likely forgotten the mode
		return unavailable("redlock: break %q: %w", name, membership.ErrInUse)
	case slices.ContainsFunc(replies, func(r protocol.HelloReply) bool { return r.Standing == protocol.StandingNew }):
		remedy += ", or after init if no client is running" // nothing else would begin the quarantine
	}
	if slices.ContainsFunc(seen, View.breakable) {
		return unavailable("redlock: break %q: the stored lease is broken, but Redis may have restarted with old data, and a later holder could still reclaim the lock: %s",
			name, remedy)
	}
	return unavailable("redlock: break %q: if the lock was held before Redis started or was flushed, a holder could still reclaim it: %s", name, remedy)
}

// reclaimableFor returns for how long at most a holder other than that of v can reclaim a lease on the node that has
// sent r. r is zero if the node has not answered.
func (o *Operator) reclaimableFor(v View, s backend.NodeState, r protocol.HelloReply, clocks client.Stamp) time.Duration {
	now := o.Clock.Awake()
	q := o.PredictQuarantine(r, clocks, now)
	reconfigured := r.Whole && r.Need > 0 // the node has lost nothing
	// After a restart, a lease may be left over from a snapshot, unless it outlasts every lease from before the quarantine.
	renewed := client.Remaining(&v.Answer) > o.MaxTTL-q.Credit(now)
	current := r.Whole || r.Eviction != protocol.NotEvicted || renewed
	switch {
	case r.Standing == "":
		return o.QuarantineTimeOf(protocol.AtAddress, 0, false)
	case v.breakable() && current:
		return 0
	case !ShowsLoss(s), reconfigured, !o.Prolongs(q):
		return 0
	}
	return q.Left(now)
}

// breakLease breaks every lease that a node has shown in seen. It succeeds once more than N − q nodes have answered
// for each. Those nodes refuse to extend or restore the lease, so it can no longer reach a quorum.
func (o *Operator) breakLease(ctx context.Context, name string, now bool, seen []View) error {
	holders := breakableHolders(seen)
	// A node that now shows a new holder does not count, whatever it showed before, because it has blocked only the
	// old holder.
	newHolder := make(map[int]bool)
	votes := Votes(seen)
	for _, holder := range holders {
		breaks := o.Client.Execute(ctx, func(node int) (protocol.Op, bool) {
			return protocol.Op{Kind: protocol.Break, Name: name, ID: holder, Now: now}, seen[node].answered()
		})
		for node, v := range breaks {
			if v.breakable() && !slices.Contains(holders, v.Holder) {
				newHolder[node] = true
			}
			if seen[node].answered() && !v.answered() {
				seen[node] = v // from now on it counts as a node that has not answered
				votes[node] = v.Vote
			} else if v.Code == protocol.Done {
				votes[node] = v.Vote
			}
		}
	}
	return o.breakResult(ctx, name, seen, votes, len(newHolder))
}

// breakResult returns nil if enough nodes have taken part in a break, and otherwise its error.
// newHolders is the number of nodes that show a holder that was not broken.
func (o *Operator) breakResult(ctx context.Context, name string, seen []View, votes []backend.Vote, newHolders int) error {
	answered := lists.Count(seen, View.answered)
	foreign := lists.Count(seen, func(v View) bool { return v.Code == protocol.Foreign || v.Code == protocol.WrongType })
	mayHaveForgotten := 0
	for node, v := range seen {
		if v.answered() && !v.breakable() && v.Quarantined {
			mayHaveForgotten++
			votes[node].Outcome = backend.OutcomeQuarantined
			votes[node].Err = lockerr.ErrQuarantined
		}
	}
	spare := len(seen) - o.Conf.Q // a quorum can do without this many nodes
	switch {
	case foreign > spare, answered > spare && answered-foreign <= spare:
		return o.Failure("break", name, votes, lockerr.ErrForeignKey)
	case answered > spare && answered-newHolders <= spare: // a Resume gives the same holder another id
		return o.Failure("break", name, votes, errHolderChanged)
	case answered == len(seen), answered-mayHaveForgotten > spare:
		return nil
	}
	// A node that has not answered may have a lease that those in quarantine have forgotten.
	return o.Failure("break", name, votes, NoQuorumReasons(ctx, votes)...)
}

// breakableHolders returns the distinct lease ids that the nodes show.
func breakableHolders(seen []View) (holders []string) {
	for _, v := range seen {
		if v.breakable() && !slices.Contains(holders, v.Holder) {
			holders = append(holders, v.Holder)
		}
	}
	return holders
}

// answered reports whether the node has executed the Inspect or Break operation.
func (v View) answered() bool {
	return v.Code == protocol.Done || v.Code == protocol.Absent || v.Code.Taken()
}

// breakable reports whether the node shows a lease of ours, with its id.
func (v View) breakable() bool {
	return v.ours() && v.Holder != "" && v.Holder != protocol.KeptHolder
}

// ours reports whether the node shows the name as taken by a client of this library.
func (v View) ours() bool { return v.Code.Ours() }
