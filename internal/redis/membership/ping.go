package membership

import (
	"context"

	"example.com/redlock/internal/redis/protocol"
)

// Ping sends a read-only hello that also checks whether the node accepts writes, and judges the reply. The caller
// must check that no two nodes are the same server, because Judge follows that finding with a regular hello.
func (m *Member) Ping(ctx context.Context) (protocol.HelloReply, error) {
	h := m.roster.NewHello(protocol.IntentReadOnly)
	h.CheckWrites = true
	r, err := m.SayHello(ctx, h)
	if err == nil {
		err = m.judgeAlone(r)
	}
	if err == nil {
		m.roster.recordOwnConf(r)
	}
	return r, err
}
