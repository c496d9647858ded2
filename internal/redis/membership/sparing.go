package membership

import (
	"context"

	"example.com/redlock/internal/redis/protocol"
)

// EndSparing is called after the node may have got its first configuration. From then on no client counts
// its grant of a lease above MaxTTL. If the node has no such lease from before either, scripts need not spare any,
// and can shorten all leases again after its clock has gone back. If that is not found out quickly, the node is
// left as it is.
func (m *Member) EndSparing(ctx context.Context) {
	ro := m.roster
	ctx, cancel := context.WithTimeout(ctx, briefSearch)
	defer cancel()
	current, err := m.Node.Hello(ctx, ro.NewHello(protocol.IntentReadOnly))
	if err != nil || !current.Spares || current.Standing == protocol.StandingMismatch || m.searchLeases(ctx, false) != nil {
		return
	}
	h := ro.NewHello(protocol.IntentEndSparing)
	h.Suspect = current.Guard
	_, _ = m.Node.Hello(ctx, h)
}
