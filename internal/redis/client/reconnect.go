package client

import (
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
)

// In best-effort mode, a server that has lost its leases votes at once. So after a reconnect a client
// first restores its own leases, and pauses its acquires so that other holders can do the same.
// Nothing in this file happens in the checked mode.

const (
	// RedialInterval is how often a client that holds leases tries to reach a node that has just failed.
	RedialInterval = 50 * time.Millisecond
	// pingInterval is how long such a client lets a connection be quiet. A server may die without closing it.
	pingInterval = 500 * time.Millisecond

	// LossPause is how long acquires pause after a sign that the node may have lost leases. It gives a
	// holder time to ping and redial.
	LossPause = time.Second
	// sentinelLossPause adds the second that passes until a holder asks the sentinels again.
	sentinelLossPause = 2 * time.Second
	// reconnectPause is the pause after a quick reconnect without a sign of loss. It gives a holder time to redial.
	reconnectPause = 100 * time.Millisecond
	// dropPause replaces reconnectPause if the connection was reset or dropped silently, and the server shows no id.
	// The address may have moved to another server, and a holder finds that out only with its next ping. The other
	// 400 ms let a distant holder replace its connection and reclaim, which takes about seven round trips. dropPause
	// must stay below LossPause, because a pause of that length is treated as a sign of loss.
	dropPause = pingInterval + 400*time.Millisecond
)

// reconnectState is a link's record of its connection, and of the pause after a new one.
type reconnectState struct {
	// reconnects is how often the connection was replaced.
	reconnects uint32
	// closedAt is when the connection of the last accepted hello closed. It is zero while that connection is open.
	closedAt Instant
	// connectedAt is when the connection was first accepted.
	connectedAt Instant
	// highestCounter is the highest counter that the node is known to have had, in any shard.
	highestCounter uint64

	// guardsLeases is true while the process holds leases that it would restore on the node.
	guardsLeases bool
	lastPing     Instant
	pingWanted   bool

	// paused is true while no acquire or join is sent to the node. The pause ends once pausedUntil has
	// passed and toRestore and restoring are empty.
	paused      bool
	pausedUntil Instant
	// lossSinceGrant is true from a sign of loss until the node next grants a lease to this process.
	lossSinceGrant bool
	// pausedAfterOutage is the pause's Fault.AfterOutage.
	pausedAfterOutage bool
	// toRestore has the leases that wait for their EventReconnected, and restoring those that have had it.
	toRestore, restoring fifo[*Attempt]
}

// GuardsLeases reports whether the process holds leases that it would restore on the node. The host
// must then redial often: see RedialInterval.
func (l *Link) GuardsLeases() bool { return l.guardsLeases }

// Disconnected reports whether the connection of the last accepted hello has ended.
func (l *Link) Disconnected() bool { return l.closedAt != 0 }

// PausedUntil is the earliest end of the pause after a reconnect or failover. It is zero once that time has come.
func (l *Link) PausedUntil() Instant { return l.pausedUntil }

// PausedAfterLoss reports whether the node is in a pause that follows a sign of loss, not a routine reconnect.
func (l *Link) PausedAfterLoss() bool { return l.pausedUntil != 0 && l.lossSinceGrant }

// HandleClosed handles the closing of a connection that a hello has returned.
func (m *Machine) HandleClosed(now Instant, node int, c protocol.Connection) {
	if l := &m.links[node]; c == l.info.Connection {
		l.closedAt = now
		l.RequireHello(now)
	}
}

// admitConnection is the part of Admit that detects a reconnect. l.info is still from the previous hello.
func (m *Machine) admitConnection(now Instant, l *Link, info NodeInfo) {
	if l.isReconnect(info) {
		l.reconnects++
		if pause := l.pauseAfterReconnect(now, info); pause > 0 {
			l.pausedUntil = max(l.pausedUntil, now.Add(pause))
			l.lossSinceGrant = l.lossSinceGrant || pause >= LossPause
		}
		// Reclaims do not raise the counters, so an active client remembers the old value to recognise a second
		// loss. An idle client must forget it, or it would pause whenever the server has closed its connection.
		if (l.wasIdle(now) || l.wasUnused(now)) && !l.helloFailed() {
			l.highestCounter = 0
		}
		outageJustEnded := l.helloFailed() && now.Sub(l.helloFailedAt) < LossPause
		pausedByEarlierOutage := l.paused && l.pausedAfterOutage
		l.pausedAfterOutage = outageJustEnded || pausedByEarlierOutage
		l.closedAt = 0
		l.connectedAt = now
		m.queueRestores(l)
		l.paused = l.paused || l.pausedUntil != 0 || l.toRestore.len() > 0
	} else if l.info.Connection == nil {
		l.pauseAfterPromotion(now, info.PromotedAgo)
		l.connectedAt = now
	} else if l.helloFailed() && l.lossSinceGrant {
		// The node has refused requests since the loss, so holders may not have been able to reclaim yet.
		l.paused = true
		l.pausedAfterOutage = true
		l.pausedUntil = max(l.pausedUntil, now.Add(LossPause))
	}
	l.highestCounter = max(l.highestCounter, info.Counter)
}

// isReconnect reports whether a hello may have reached a different server process from the previous hello. A
// first connection counts only after a failed hello, because holders were then waiting for the server too.
func (l *Link) isReconnect(info NodeInfo) bool {
	if l.info.Connection == nil {
		return l.helloFailed()
	}
	return info.Connection != l.info.Connection
}

// wasUnused reports whether the connection was made at least LossPause ago, but has carried no
// operation. In that case the host opened it only to detect the next restart.
func (l *Link) wasUnused(now Instant) bool {
	return l.lastReply < l.connectedAt && now.Sub(l.connectedAt) >= LossPause
}

// wasIdle reports whether the connection ended so long ago that holders have had time to reconnect.
func (l *Link) wasIdle(now Instant) bool { return l.closedAt != 0 && now.Sub(l.closedAt) >= LossPause }

// pauseAfterReconnect is how long acquires pause after the hello that returned info.
func (l *Link) pauseAfterReconnect(now Instant, info NodeInfo) time.Duration {
	identified := info.ServerID != "" && l.info.ServerID != ""
	otherServer := info.Server != l.info.Server || identified && info.ServerID != l.info.ServerID
	signOfLoss := l.helloFailed() || otherServer || info.Counter < l.highestCounter
	switch {
	case signOfLoss && info.BehindSentinel:
		return sentinelLossPause
	case signOfLoss:
		return LossPause
	case l.wasIdle(now):
		return 0
	case !identified && l.info.Connection.WasDropped():
		return dropPause
	}
	return reconnectPause
}

// pauseAfterPromotion makes a new client wait for what is left of the pause after a failover. It has
// seen no sign of loss itself, and may well have found the new master before the holders.
//
// The promotion's age is the greatest role-reported-time among the sentinels that named the master,
// provided that config-epoch shows a failover. The leader of an unfinished failover reports it under
// SENTINEL REPLICAS. A sentinel counts from zero again when it restarts, is reset or finishes a
// failover. If all that answered have just done so, a new client pauses needlessly for up to 2 s.
func (l *Link) pauseAfterPromotion(now Instant, ago time.Duration) {
	if ago > 0 && ago < sentinelLossPause {
		l.paused = true
		l.pausedUntil = now.Add(sentinelLossPause - ago)
	}
}

// queueRestores arranges an EventReconnected for every lease and every open round.
func (m *Machine) queueRestores(l *Link) {
	l.toRestore.drop(l.toRestore.len())
	for _, t := range m.timers {
		switch a := t.attempt; a.phase {
		case phaseHolding:
			l.toRestore.push(a)
		case phaseVoting:
			m.post(a, Event{Kind: EventReconnected, Node: l.node})
		}
	}
}

// advancePauses restores as many leases as the nodes have room for, and ends the pauses that are over.
func (m *Machine) advancePauses(now Instant) {
	for i := range m.links {
		l := &m.links[i]
		if !l.paused {
			continue
		}
		for l.toRestore.len() > 0 && !m.backlogged() {
			a := l.toRestore.pop()
			l.restoring.push(a)
			m.step(now, a, &Event{Kind: EventReconnected, Node: l.node})
		}
		for l.restoring.len() > 0 && !l.restoring.all()[0].isRestoring(l.node) {
			l.restoring.pop()
		}
		if l.pausedUntil.Reached(now) {
			l.pausedUntil = 0
		}
		if l.pausedUntil == 0 && l.toRestore.len()+l.restoring.len() == 0 {
			l.paused = false
			m.reenterAll(l, nil) // waiters could not use the wakes that came meanwhile
		}
	}
}

// pauseFault is why a paused node gets no acquire. Restores may outlast pausedUntil by an unknown time.
func (l *Link) pauseFault(now Instant) *Fault {
	return &Fault{Kind: FaultPaused, Left: max(l.pausedUntil.Sub(now), minTimeout), AfterOutage: l.pausedAfterOutage}
}

// pingDue is when the connection will have been quiet for too long, or zero if it needs no pings.
func (l *Link) pingDue() Instant {
	if !l.guardsLeases || l.info.Connection == nil || l.Disconnected() {
		return 0
	}
	return max(l.lastReply, l.lastPing, l.admittedAt).Add(pingInterval)
}

// reconnectDue is when a ping is due or a pause may end, or zero.
func (l *Link) reconnectDue() Instant { return monotime.Earlier(l.pingDue(), l.pausedUntil) }

func (l *Link) pingIfDue(now Instant) {
	if l.pingDue().Reached(now) {
		l.lastPing = now
		l.pingWanted = true
	}
}

// NextPing returns the connection that the host must ping now, or nil.
func (l *Link) NextPing() protocol.Connection {
	if !l.pingWanted {
		return nil
	}
	l.pingWanted = false
	return l.info.Connection
}
