package roster

import (
	"context"

	"example.com/redlock/internal/core"
	"example.com/redlock/internal/kept"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/internal/wait"
)

// memory is what one node knows of kept names.
type memory struct {
	records []protocol.Record
	// whole tells that it voted from the first record to the last.
	whole bool
}

// restore gives the node the kept names of the others that have reported, by the rule of
// internal/kept. It reports whether its quarantine may end, and whether enough of them vouched.
func (m *Member) restore(ctx context.Context, reports []core.TokenReport) (done, sure bool) {
	ro := m.roster
	if !m.restoring.CompareAndSwap(false, true) { // many names take longer than until the next watch
		return false, false
	}
	defer m.restoring.Store(false)
	var records []protocol.Record
	whole, need := 0, len(ro.Members)-ro.Conf.Q+1
	for _, mem := range wait.Map(ro.Members, func(other *Member) memory { return other.recall(ctx, reports[other.Index]) }) {
		if records = append(records, mem.records...); mem.whole {
			whole++
		}
	}
	if whole < min(need, core.Voting(reports)) {
		return false, false // the next watch finds out who still votes
	}
	err := kept.Write(ctx, m.Node, ro.Keys, records)
	if err != nil && ctx.Err() == nil {
		ro.Logger.Warn("redlock: node stays in quarantine: it has not taken the kept names", "node", m.Node.Name(), "reason", err)
	}
	return err == nil, whole >= need
}

func (m *Member) recall(ctx context.Context, report core.TokenReport) memory {
	if !report.Ours {
		return memory{}
	}
	records, guard, err := kept.Read(ctx, m.Node, m.roster.Keys)
	if err != nil || !report.Voting {
		return memory{records: records}
	}
	// A server that has started from an old snapshot shows the same guard, but does not vote.
	reply, err := wait.Within(ctx, reportLimit, m.Node.Tokens, protocol.Tokens{Keys: m.roster.Keys, Guard: guard})
	return memory{records, err == nil && reply.Voting}
}
