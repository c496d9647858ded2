package membership

import (
	"cmp"
	"context"
	"fmt"

	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/minhold"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// KeptNamesWarning is the warning where the rule of internal/redis/minhold cannot be met.
const KeptNamesWarning = "redlock: too few other nodes vote to restore kept names: a minimum hold may end early"

// keptNames is what one node knows of kept names.
type keptNames struct {
	records []protocol.Record
	// err tells that it has reported to vote, but did not from the first record to the last.
	err error
}

// restoreKeptNames gives the node the kept names of the others that have reported, and tells whether
// enough of them voted. It fails if another try may do better.
func (m *Member) restoreKeptNames(ctx context.Context, reports []client.TokenReport) (vouched bool, err error) {
	ro := m.roster
	var records []protocol.Record
	var failures []error
	for _, mem := range wait.Map(ro.Members, func(other *Member) keptNames { return other.readKeptNames(ctx, reports[other.Index]) }) {
		if records = append(records, mem.records...); mem.err != nil {
			failures = append(failures, mem.err)
		}
	}
	if err := minhold.Write(ctx, m.Node, ro.Keys, records); err != nil {
		return false, err
	}
	if ro.Keys.Plain || client.CountVoters(reports)-len(failures) > len(ro.Members)-ro.Conf.Q {
		return true, nil
	}
	return false, cmp.Or(failures...)
}

func (m *Member) readKeptNames(ctx context.Context, report client.TokenReport) keptNames {
	if !report.Ours {
		return keptNames{}
	}
	records, guard, err := minhold.Read(ctx, m.Node, m.roster.Keys)
	if !report.Voting {
		return keptNames{records: records}
	}
	var reply protocol.TokensReply
	if err == nil { // a server that has started from an old snapshot shows the same guard, but does not vote
		reply, err = wait.Within(ctx, reportTimeout, m.Node.Tokens, protocol.Tokens{Keys: m.roster.Keys, Guard: guard})
	}
	if !reply.Voting {
		err = fmt.Errorf("%s: %w", m.Node.Name(), cmp.Or(err, minhold.ErrChanged))
	}
	return keptNames{records, err}
}
