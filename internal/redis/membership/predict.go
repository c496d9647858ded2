package membership

import (
	"context"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// PredictHello returns the reply that a regular hello would get, but changes nothing on the node. If that hello
// would begin a quarantine, the reply has StandingQuarantined and Changed.
func (m *Member) PredictHello(ctx context.Context) (protocol.HelloReply, error) {
	h := m.roster.NewHello(protocol.IntentReadOnly)
	h.CheckWrites = true
	r, err := m.SayHello(ctx, h)
	if err != nil {
		return r, err
	}
	if r.Standing == protocol.StandingDurable {
		if why := m.CheckDurable(ctx); !provesNotDurable(why) {
			return r, why
		}
	}
	if r.Standing == protocol.StandingNew {
		r.Guard = protocol.Guard{Incarnation: r.Incarnation, Nonce: h.Nonce, Conf: protocol.NoConf}.String()
	}
	if r.Standing == protocol.StandingNew || r.Standing == protocol.StandingDurable {
		r.Standing = protocol.StandingQuarantined
		r.Changed = true
	}
	return r, nil
}

// PredictJudgement is Judge for the reply of PredictHello. The caller must check that no two nodes are the same
// server, because Judge follows that finding with a regular hello.
func (m *Member) PredictJudgement(r protocol.HelloReply) error {
	err := m.judgeAlone(r)
	if err == nil {
		m.roster.recordOwnConf(r)
	}
	return err
}

// EndsWithNextLock reports whether the time of q is over, and the next request for a lock would lift it. With
// CounterOnly that depends on what the other nodes remember, so it is not assumed.
func (ro *Roster) EndsWithNextLock(q *Quarantine, awake monotime.Instant) bool {
	needsTokens := ro.CounterOnly && !q.Whole
	return q.Left(awake) == 0 && !q.Fenced && !needsTokens && !(q.Blank && ro.InUse().Refuses())
}
