package membership

import (
	"context"
	"errors"
	"log/slog"
	"strings"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// SayHello says hello to the node. One that restarted and is marked as durable is
// trusted, and votes at once, if it is seen to write everything to disk before it
// answers; if it is seen not to, it is put in quarantine like any other. Who cannot
// see either leaves the node to those who can: without a vote, but without a
// quarantine. One that has ceased to write loses the mark while it still votes: what
// it does after the restart says nothing of what it did before.
func (m *Member) SayHello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	reply, err := wait.Within(ctx, RequestTimeout, m.Node.Hello, h)
	if err != nil || !reply.Durable || reply.Unlogged {
		return reply, err
	}
	switch {
	case reply.Standing == protocol.StandingOK && h.Intent == protocol.Greet:
		why := m.CheckDurable(ctx)
		if !isForgetful(why) {
			return reply, nil
		}
		m.warnNotDurable(ctx, why)
		h.Intent = protocol.Unvouch
	case reply.Standing == protocol.StandingDurable && h.Intent != protocol.Look:
		h.Intent, h.Suspect = protocol.Trust, reply.Guard
		if why := m.CheckDurable(ctx); isForgetful(why) {
			m.warnNotDurable(ctx, why)
			h.Intent = protocol.Suspect
		} else if why != nil {
			return reply, why
		}
	default:
		return reply, nil
	}
	return wait.Within(ctx, RequestTimeout, m.Node.Hello, h)
}

// isForgetful tells whether why says that the node was seen to forget.
func isForgetful(why error) bool {
	var u *backend.UnfitError
	return errors.As(why, &u) && u.Reason == backend.UnfitPersistence
}

func (m *Member) warnNotDurable(ctx context.Context, why error) {
	m.roster.Logger.Log(ctx, slog.LevelWarn, "redlock: a node that is marked as durable is not",
		"node", m.Node.Name(), "reason", why)
}

// CheckDurable asks the node whether it forgets.
func (m *Member) CheckDurable(ctx context.Context) error {
	exam, err := wait.Within(ctx, RequestTimeout, m.Node.Examine, protocol.Exam{SettingsOnly: true})
	if err != nil {
		return err
	}
	return WhyNotDurable(exam)
}

// WhyNotDurable returns why a restart of the node may forget something, or nil: it must
// append every write to a file, and sync that, before it answers. What a node that
// was promoted has on disk is not what it had granted as a master.
func WhyNotDurable(exam protocol.ExamReply) error {
	switch {
	case exam.Config == nil:
		return NotPermitted(errors.New("CONFIG GET, which verifies that the node is durable"))
	case exam.Info["aof_enabled"] != "1":
		return unfit(backend.UnfitPersistence, "appendonly is not yes")
	case exam.Config["appendfsync"] != "always":
		return unfit(backend.UnfitPersistence, "appendfsync is %s, not always", exam.Config["appendfsync"])
	case exam.Config["no-appendfsync-on-rewrite"] == "yes":
		return unfit(backend.UnfitPersistence, "no-appendfsync-on-rewrite is yes: while the server writes a file anew, it syncs nothing")
	case exam.Config["no-appendfsync-on-rewrite"] != "no":
		return unfit(backend.UnfitPersistence, "CONFIG GET does not tell no-appendfsync-on-rewrite")
	case exam.Info["master_replid2"] == "":
		return unfit(backend.UnfitPersistence, "INFO lacks master_replid2, which tells whether the server was a replica")
	case strings.Trim(exam.Info["master_replid2"], "0") != "":
		return unfit(backend.UnfitPersistence, "the server was a replica; restart it")
	}
	return nil
}
