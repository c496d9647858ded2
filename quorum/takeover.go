package quorum

import (
	"context"
	"errors"
	"fmt"

	"example.com/redlock/backend"
	"example.com/redlock/internal/protocol"
)

// formerError is why a node does not vote that has our configuration, but protocol 1.
type formerError struct{ backend.MismatchError }

func newFormerError() error {
	return &formerError{backend.MismatchError{Text: "the node has the data of an earlier version, and needs redlock init --reconfigure"}}
}

func (e *formerError) Unwrap() error { return &e.MismatchError }

// Remedy says how to take the node over.
func (*formerError) Remedy() string {
	return "stop the clients of the earlier version, then run redlock init --reconfigure with this client's settings (in Go: Reconfigure)"
}

// TakeoverDue marks the error for the command, which prints the line to run.
func (*formerError) TakeoverDue() {}

// isFormer reports whether a takeover is all that the node needs.
func isFormer(err error) bool {
	_, ok := errors.AsType[*formerError](err)
	return ok
}

// formerConf returns the configuration that a node of protocol 1 will have after its takeover.
// It is nil for any other guard.
func formerConf(guard string) *protocol.Conf {
	shown, ok := protocol.ParseFormerGuard(guard)
	conf := confOf(shown.Conf)
	if !ok || conf == nil {
		return nil
	}
	conf.Protocol = protocol.Version
	return conf
}

// takeOver brings the nodes of protocol 1 to this protocol, and reports whether there were any.
// It leaves the sites as they are afterwards.
//
// Each node is taken over by itself, so an interruption does no harm. Quorums of both protocols
// share a node, on which leases have the same keys, and whose floor covers the earlier tokens.
// Nodes that are down may follow later, if a quorum is there and nothing else changes.
func (c *change) takeOver(ctx context.Context) (bool, error) {
	b := c.backend
	missing := c.look(ctx)
	former := choose(c.sites, func(s *site) bool { return s.err == nil && formerConf(s.guard) != nil })
	ours := choose(c.sites, func(s *site) bool {
		return s.isNew() && s.err == nil && s.shows != nil && b.conf.Accepts(s.shows.String())
	})
	if len(former) == 0 || missing != nil && len(ours) < b.conf.Q {
		return false, missing
	}
	each(ctx, former, func(ctx context.Context, s *site) { s.takeOver(ctx, b) })
	if err := faults(former); err != nil {
		return true, err
	}
	if missing != nil {
		return true, fmt.Errorf("%d of %d nodes are taken over, run it again for the others: %w", len(ours), b.conf.N, missing)
	}
	return true, c.look(ctx)
}

func (s *site) takeOver(ctx context.Context, b *Backend) {
	r, err := s.node.Hello(ctx, protocol.Hello{Keys: b.keys, Conf: b.conf, Intent: protocol.TakeOver, Nonce: newNonce()})
	switch {
	case err != nil:
		s.err = fmt.Errorf("%w: not known whether it was taken over: run it again: %w", backend.ErrNoQuorum, err)
	case formerConf(r.Guard) != nil && s.isNew():
		s.err = fmt.Errorf("%w: it keeps %q", backend.ErrMismatch, r.Guard)
	}
}
