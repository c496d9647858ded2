package roster

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/core"
	"example.com/redlock/internal/protocol"
	"example.com/redlock/internal/wait"
)

// reportLimit bounds the wait for each answer of another node about its tokens. A silent
// node must leave time for the lift that an operator waits for.
const reportLimit = GreetLimit / 2

// Claim tells the node for how long its quarantine has lasted.
func (m *Member) Claim(ctx context.Context, q *Quarantine, credit time.Duration) (protocol.WatchReply, error) {
	reply, err := wait.Within(ctx, GreetLimit, m.Node.Watch, protocol.Watch{Keys: m.roster.Keys, Guard: q.Guard, Credit: credit.Milliseconds()})
	if err == nil {
		q.clock.Store(reply.Time)
	}
	return reply, err
}

// Lift ends the quarantine of the node once it has a credit of lasted
// milliseconds. What the others have given out, asked for only now, is where its
// counters begin; may decides whether that will do. It gets their kept names, too. Lift reports whether the node
// has been told, or says that it is in no such quarantine any more.
func (m *Member) Lift(
	ctx context.Context, q *Quarantine, lasted int64, may func(sure bool, others []core.TokenReport) bool,
) bool {
	reports := m.roster.tokenReports(ctx, m)
	if q.Blank && !m.mayAdopt(q, reports) {
		return false // an operator's word does not tell either whose it is
	}
	// A clock that has leapt leaves the counters, but ends kept names. A client that sees a quorum can restore them.
	if lasted > 0 && q.kept && q.need == 0 && !core.SeesQuorum(m.roster.Conf.Q, reports) {
		return false
	}
	floor, sure, byClock := core.Floor(len(m.roster.Members), m.roster.Conf.Q, reports, q.clock.Load())
	if !may(sure || q.kept, reports) {
		return false
	}
	restored, whole := m.restore(ctx, reports)
	if !restored {
		return false
	}
	reply, err := wait.Within(ctx, GreetLimit, m.Node.Watch, protocol.Watch{
		Keys: m.roster.Keys, Guard: q.Guard, Lift: true, Need: lasted,
		Conf: m.roster.current().String(), Floor: floor, ByClock: byClock,
	})
	// A change of configuration has copied them before.
	if reply.Lifted && !whole && !(q.kept && q.need > 0) && !m.roster.Keys.Plain {
		m.roster.Logger.Warn("redlock: too few other nodes vote to restore kept names: a minimum hold may end early", "node", m.Node.Name())
	}
	return err == nil && (reply.Lifted || !reply.Known)
}

// mayAdopt reports whether a blank node may be given our configuration, as far as that
// depends on those that other nodes show. It says so if not.
func (m *Member) mayAdopt(q *Quarantine, others []core.TokenReport) bool {
	err := m.roster.contested(others)
	if was := q.contested.Swap(&err); err != nil && (was == nil || *was == nil) {
		m.roster.Logger.Warn("redlock: node stays in quarantine", "node", m.Node.Name(), "reason", err)
	}
	return err == nil
}

// tokenReports asks all nodes but m for the largest number they have given out.
func (ro *Roster) tokenReports(ctx context.Context, m *Member) []core.TokenReport {
	return wait.Map(ro.Members, func(other *Member) core.TokenReport {
		if other == m {
			return core.TokenReport{}
		}
		return other.TokenReport(ctx)
	})
}

// TokenReport asks the node for the largest number it has given out, as the
// guard that it shows now allows.
func (m *Member) TokenReport(ctx context.Context) core.TokenReport {
	hello, err := wait.Within(ctx, reportLimit, m.Node.Hello, protocol.Hello{Keys: m.roster.Keys, Conf: m.roster.Conf, Intent: protocol.Look})
	if err == nil {
		err = m.Judge(hello)
	}
	switch {
	case errors.Is(err, backend.ErrMismatch), err == nil && hello.Was != "":
		return core.TokenReport{Foreign: true}
	case err != nil:
		return core.TokenReport{}
	}
	reply, err := wait.Within(ctx, reportLimit, m.Node.Tokens, protocol.Tokens{Keys: m.roster.Keys, Guard: hello.Guard})
	if err != nil {
		return core.TokenReport{}
	}
	return core.TokenReport{Ours: true, Voting: reply.Voting, Highest: reply.Highest, ByClock: reply.ByClock}
}
