package quorum

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/admin"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
)

// Inspect implements backend.Backend.
func (b *Backend) Inspect(ctx context.Context, name string) (backend.Status, error) {
	return b.operator().Inspect(ctx, name)
}

// List implements backend.Backend.
func (b *Backend) List(ctx context.Context, pattern string) ([]backend.Status, error) {
	return b.operator().List(ctx, pattern)
}

// Break implements backend.Backend.
func (b *Backend) Break(ctx context.Context, name string, now bool) error {
	return b.operator().Break(ctx, name, now)
}

// Nodes implements backend.Backend.
func (b *Backend) Nodes(ctx context.Context) []backend.NodeState {
	return b.operator().Nodes(ctx)
}

// Init implements backend.Backend.
func (b *Backend) Init(ctx context.Context, o backend.InitOptions) []backend.NodeState {
	return b.operator().Init(ctx, o)
}

// Doctor implements backend.Backend.
func (b *Backend) Doctor(ctx context.Context) ([]backend.Finding, error) {
	return b.operator().Doctor(ctx)
}

// Reconfigure gives the nodes the configuration of b in place of the one that
// they, or the nodes of old, have. It may be run while leases of the old
// configuration are held, and again if it was interrupted. The states are those of
// the nodes, then of old ones that are left behind.
//
// Nodes of an earlier version are taken over first. If only the version differs, that is
// all, and nodes that voted go on voting.
func (b *Backend) Reconfigure(ctx context.Context, old []Node) ([]backend.NodeState, error) {
	nodes := make([]membership.Node, len(old))
	for i, n := range old {
		nodes[i] = n
	}
	return b.operator().Reconfigure(ctx, nodes)
}

func (b *Backend) operator() *admin.Operator {
	return &admin.Operator{
		Roster: b.roster, Client: desk{b}, Clock: b.clock, Wall: b.wall,
		VoteTimeout: b.cfg.timeout(b.cfg.MaxTTL, client.DefaultTimeout),
	}
}

// desk is the Backend as an admin.Client. The lock is not held.
type desk struct{ *Backend }

func (b desk) Execute(ctx context.Context, plan admin.Plan) []admin.View {
	b.meetQuorum(ctx)
	return b.ask(ctx, plan, len(b.peers))
}

func (b desk) ClockQuarantine(node int) *membership.QuarantinedError {
	now := b.lock()
	defer b.unlock()
	p := b.peers[node]
	if left := p.link.Clock.Suspect(now); left > 0 {
		return membership.ClockQuarantine(p.clockFault(p.move.by), left)
	}
	return nil
}

func (b desk) Track(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(b.closing, func() { cancel(context.Cause(b.closing)) })
	b.addChores(1)
	return ctx, func() {
		b.addChores(-1)
		stop()
		cancel(nil)
	}
}
