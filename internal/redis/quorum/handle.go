package quorum

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/admin"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
)

// ReleaseHandle implements engine.Backend. It succeeds once a quorum of nodes is known not to
// have the lease. It returns ErrLost if the answers prove that no quorum had it before.
//
// A silent node's release stays queued for only 2 s after its timeout, whereas the release of a
// held lease stays queued until the key expires.
func (b *Backend) ReleaseHandle(ctx context.Context, handle string) error {
	h, err := contract.DecodeHandle(handle)
	if err != nil {
		return err
	}
	if err := b.CheckName(h.Name); err != nil {
		return err
	}
	views := adminClient{b}.Execute(ctx, admin.Everywhere(protocol.Op{Kind: protocol.Release, Name: h.Name, ID: h.ID}))
	votes := admin.Votes(views)
	gone, mayHaveHad := countRelease(views)
	switch {
	case gone < b.cfg.Quorum:
		reasons := admin.NoQuorumReasons(ctx, votes)
		return &backend.QuorumError{
			Op: "release", Name: h.Name, Need: b.cfg.Quorum, Votes: votes, Reasons: reasons, MayRemain: true,
		}
	case mayHaveHad < b.cfg.Quorum:
		return b.roster.Failure("release", h.Name, votes, lockerr.ErrLost)
	}
	return nil
}

// countRelease counts the answers to a release: the nodes that do not have the lease now, and the
// nodes that may have had it until now.
func countRelease(views []admin.View) (gone, mayHaveHad int) {
	var released, unanswered, mayHaveForgotten int
	for _, v := range views {
		switch v.Code {
		case protocol.Done:
			released++
		case protocol.Absent, protocol.Held, protocol.Broken, protocol.Disputed, protocol.Foreign, protocol.WrongType:
			if v.Quarantined {
				mayHaveForgotten++
			}
		default:
			unanswered++
		}
	}
	mayHaveHad = released + unanswered
	if released > 0 { // a quarantined node counts only if another node proves that the lease had not expired
		mayHaveHad += mayHaveForgotten
	}
	return len(views) - unanswered, mayHaveHad
}
