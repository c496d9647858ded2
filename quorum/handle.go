package quorum

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/admin"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// ReleaseHandle implements backend.Backend.
func (b *Backend) ReleaseHandle(ctx context.Context, handle string) error {
	h, err := backend.DecodeHandle(handle)
	if err != nil {
		return err
	}
	if err := b.CheckName(h.Name); err != nil {
		return err
	}
	answers := desk{b}.Execute(ctx, admin.Everywhere(protocol.Op{Kind: protocol.Release, Name: h.Name, ID: h.ID}))
	votes := admin.Votes(answers)
	freed, free, forgetful := 0, 0, 0
	for _, a := range answers {
		switch a.Code {
		case protocol.Done:
			freed++
			free++
		case protocol.Absent, protocol.Held, protocol.Broken, protocol.Foreign, protocol.WrongType:
			free++
			if a.Quarantined {
				forgetful++
			}
		}
	}
	// A node that said nothing may have had the lease. So may one in quarantine, if another still did.
	mayHaveHad := freed + len(answers) - free
	if freed > 0 {
		mayHaveHad += forgetful
	}
	switch {
	case free < b.cfg.Quorum:
		reasons := append(wait.Reasons(ctx), backend.ErrNoQuorum)
		return &backend.QuorumError{
			Op: "release", Name: h.Name, Need: b.cfg.Quorum, Votes: votes, Reasons: reasons, MayRemain: true,
		}
	case mayHaveHad < b.cfg.Quorum:
		return b.roster.Failure("release", h.Name, votes, backend.ErrLost)
	}
	return nil
}
