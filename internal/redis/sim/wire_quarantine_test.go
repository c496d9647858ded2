package sim

import (
	"context"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// A quarantine that ends early gives a lock two holders only if a rival asks at the right moment. So the
// length of each quarantine is checked directly, where the requests reach the node. It is compared with
// MaxTTL only, because the tests of package quorum cover the longer wait for a lost configuration.

// serveHello passes a hello to the node, and records what it has changed.
func (w *wire) serveHello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	n := w.nodes[w.node]
	w.recordNonce(h.Nonce)
	reply, err := w.Client.Hello(ctx, h)
	if err != nil {
		return reply, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case h.Intent == protocol.IntentAnnounce:
		w.counts.add("announced")
	case h.Intent == protocol.IntentCheck && reply.Changed && n.lastLoss != "":
		w.counts.add("quarantine: begun after " + string(n.lastLoss))
	}
	return reply, nil
}

// recordNonce notes when a nonce first reaches the node. This cannot wait for the reply, because a frozen node
// executes a request after its sender has given up.
func (w *wire) recordNonce(nonce string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[w.node]
	if _, seen := n.nonceSeen[nonce]; !seen {
		n.nonceSeen[nonce] = time.Now()
	}
}

// serveWatch passes a report or a lift to the node. No client may report more time than the quarantine
// has lasted.
func (w *wire) serveWatch(ctx context.Context, watch protocol.Watch) (protocol.WatchReply, error) {
	w.mu.Lock()
	w.floorByClock = w.floorByClock || watch.ByClock
	w.mu.Unlock()

	reply, err := w.Client.Watch(ctx, watch)
	if err != nil || !reply.Known {
		return reply, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.nodes[w.node]
	guard, _ := protocol.ParseGuard(watch.Guard)
	lasted := time.Since(n.nonceSeen[guard.Nonce])
	credit := time.Duration(watch.Credit) * time.Millisecond
	if credit > lasted {
		w.violation("credit: %v is reported to n%d after %v", credit, w.node, lasted)
	}
	if !w.deployedAt.IsZero() && credit > time.Since(w.deployedAt)+w.MaxTTL {
		w.counts.add("reconfigure: time has passed unwatched")
	}
	if reply.Lifted {
		w.counts.addEither(watch.ByClock, "quarantine: over, floor by a clock", "quarantine: over, floor by counters")
		w.checkLift(n, watch.Floor)
	}
	return reply, nil
}

// checkLift checks that the leases that n has lost are over, and that its floor covers the tokens that it
// has lost. The history would not show a low floor, because all clients propose tokens from one correct
// clock. w.mu is held.
func (w *wire) checkLift(n *testbedNode, floor uint64) {
	away := time.Since(n.lostAt)
	if away == 0 { // the loss may have come just after the lift
		return
	}
	if away < w.MaxTTL {
		w.violation("quarantine: n%d votes again %v after it lost its data", w.node, away)
	}
	countersReliable := !w.floorByClock && w.BestEffort == 0 && !w.script.has(Rewind)
	if countersReliable && floor < n.tokenAtLoss {
		w.violation("floor: n%d gets %d, but %d was granted before it lost its data", w.node, floor, n.tokenAtLoss)
	}
}
