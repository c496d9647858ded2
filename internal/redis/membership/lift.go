package membership

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// reportTimeout bounds the wait for each answer of another node about its tokens. A silent
// node must leave time for the lift that an operator waits for.
const reportTimeout = RequestTimeout / 2

// ClaimCredit tells the node for how long its quarantine has lasted, and has it keep a stamp unless that is empty.
func (m *Member) ClaimCredit(ctx context.Context, q *Quarantine, credit time.Duration, stamp string) (protocol.WatchReply, error) {
	reply, err := wait.Within(ctx, RequestTimeout, m.Node.Watch, protocol.Watch{
		Keys: m.roster.Keys, Guard: q.Guard, Credit: credit.Milliseconds(), Stamp: stamp,
	})
	if err == nil {
		q.nodeTime.Store(reply.Time)
	}
	return reply, err
}

// Lift ends the quarantine of the node once it has a credit of lasted milliseconds, or by force
// if that is 0. What the others have given out, asked for only now, is where its counters begin;
// may decides whether that will do. The node gets their kept names, too. Lift reports whether
// the node has been told, or says that it is in no such quarantine any more.
func (m *Member) Lift(
	ctx context.Context, q *Quarantine, lasted int64, may func(sure bool, others []client.TokenReport) bool,
) bool {
	if !q.beginLift(ctx) {
		return false
	}
	defer func() { <-q.lifting }()
	ro := m.roster
	reports := ro.tokenReports(ctx, m)
	if q.Blank && !m.mayAdopt(q, reports) {
		return false // an operator's word does not tell either whose it is
	}
	floor, sure, byClock := client.Floor(len(ro.Members), ro.Conf.Q, reports, q.nodeTime.Load())
	// A change of configuration has brought floor and kept names along. A clock that has leapt
	// leaves the counters whole, too, but ends kept names.
	provided := q.Whole && q.confNeed > 0
	if !may(sure || provided, reports) {
		return false
	}
	vouched, err := m.restoreKeptNames(ctx, reports)
	if err != nil && lasted > 0 {
		if ctx.Err() == nil && !q.restoreWarned {
			q.restoreWarned = true
			ro.Logger.Warn("redlock: node stays in quarantine until kept names can be copied", "node", m.Node.Name(), "reason", err)
		}
		return false
	}
	reply, err := wait.Within(ctx, RequestTimeout, m.Node.Watch, protocol.Watch{
		Keys: ro.Keys, Guard: q.Guard, Lift: true, Need: lasted, Conf: ro.currentConf().String(), Floor: floor, ByClock: byClock,
	})
	if reply.Lifted && !vouched && !provided {
		ro.Logger.Warn(KeptNamesWarning, "node", m.Node.Name())
	}
	return err == nil && (reply.Lifted || !reply.Known)
}

// beginLift reports whether no other Lift is under way. Otherwise it waits for that: many kept
// names take longer than until the next watch, and a client that closes must not cut them off.
func (q *Quarantine) beginLift(ctx context.Context) bool {
	select {
	case q.lifting <- struct{}{}:
		return true
	default:
	}
	select {
	case q.lifting <- struct{}{}:
		<-q.lifting
	case <-ctx.Done():
	}
	return false
}

// mayAdopt reports whether a blank node may be given our configuration, as far as that
// depends on those that other nodes show. It says so if not.
func (m *Member) mayAdopt(q *Quarantine, others []client.TokenReport) bool {
	err := m.roster.whyNotAdopt(others)
	if was := q.adoptErr.Swap(&err); err != nil && (was == nil || *was == nil) {
		m.roster.Logger.Warn("redlock: node stays in quarantine", "node", m.Node.Name(), "reason", err)
	}
	return err == nil
}

// tokenReports asks all nodes but m for the largest number they have given out.
func (ro *Roster) tokenReports(ctx context.Context, m *Member) []client.TokenReport {
	return wait.Map(ro.Members, func(other *Member) client.TokenReport {
		if other == m {
			return client.TokenReport{}
		}
		return other.TokenReport(ctx)
	})
}

// TokenReport asks the node for the largest number it has given out, as the
// guard that it shows now allows.
func (m *Member) TokenReport(ctx context.Context) client.TokenReport {
	hello, err := wait.Within(ctx, reportTimeout, m.Node.Hello, m.roster.NewHello(protocol.Look))
	if err == nil {
		err = m.Judge(hello)
	}
	switch {
	case errors.Is(err, backend.ErrMismatch), err == nil && hello.Was != "":
		return client.TokenReport{Foreign: true}
	case err != nil:
		return client.TokenReport{}
	}
	reply, err := wait.Within(ctx, reportTimeout, m.Node.Tokens, protocol.Tokens{Keys: m.roster.Keys, Guard: hello.Guard})
	if err != nil {
		return client.TokenReport{}
	}
	return client.TokenReport{Ours: true, Voting: reply.Voting, Highest: reply.Highest, ByClock: reply.ByClock}
}
