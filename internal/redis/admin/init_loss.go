package admin

import (
	"context"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
)

// lossOfAllNodes returns the loss that covers the records of all nodes. It returns none if some node has a
// configuration that init has not restored, because the others may then have lost a newer one.
func lossOfAllNodes(replies []protocol.HelloReply) (loss protocol.Loss) {
	for _, r := range replies {
		if shown, _ := protocol.ParseGuard(r.Guard); shown.Conf != protocol.NoConf && !isRestored(r) {
			return protocol.Loss{}
		}
		loss = loss.With(r.Loss)
	}
	return loss
}

// isRestored reports whether an init has stored our configuration after a loss, and only the quarantine remains.
func isRestored(r protocol.HelloReply) bool {
	return r.Standing == protocol.StandingQuarantined && r.Loss.Known() && r.Binding()
}

// restore stores our configuration on the nodes, whose last replies are before, and leaves their quarantines running.
func (o *Operator) restore(ctx context.Context, before []protocol.HelloReply, loss protocol.Loss) ([]backend.NodeState, []protocol.HelloReply) {
	states, replies := o.sendAll(ctx, func(i int) protocol.Hello { return o.NewRestoreHello(before[i], loss) })
	o.stampQuarantines(ctx, replies, isRestored)
	return states, replies
}
