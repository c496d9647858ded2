package quorum

import (
	"cmp"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/nodetext"
)

// host implements client.Host, the machine's callbacks. They run with b.mu held, in the middle of
// a step of the machine, so they must not give it another input.
type host struct{ *Backend }

// Blocked returns why an operation of kind k cannot be sent to the node now, or nil. The machine asks before each
// guarded operation, so this is also where a node that is in use gets its regular hello and check of its address.
func (h host) Blocked(_ monotime.Instant, node int, k protocol.Kind) *client.Fault {
	p := h.peers[node]
	if q := p.quarantine; q != nil && !k.InQuarantine(h.roster.Prolongs(q)) {
		p.markNeeded()
	}
	p.checkAddressIfDue()
	p.startHelloIfDue()
	return p.faultOf(cmp.Or(p.whyBlocked(k), p.whyUnresponsive(k)))
}

// Notify passes an effect of an attempt to its lease.
func (h host) Notify(_ monotime.Instant, a *client.Attempt, e client.Effect) {
	a.Caller.(*lease).handleEffect(e)
}

// ClockMoved records that the node's clock has moved against ours, ahead if by is positive. It
// starts a clock check, which decides which of the two clocks is wrong.
func (h host) ClockMoved(now monotime.Instant, node int, by time.Duration) {
	last := &h.peers[node].clockMove
	// Keep a forward jump recorded until it is handled, even if the clock is set back again, because the leases that
	// expired in the jump are gone.
	jumpPending := last.by > 0 && !last.handled
	if by > 0 || !jumpPending {
		*last = clockMove{at: now, by: by}
	}
	h.startClockCheck()
}

// RolledBack requests a quarantine for a node whose data was rolled back while its guard stayed the same.
func (h host) RolledBack(_ monotime.Instant, node int, guard string) {
	p := h.peers[node]
	h.cfg.Logger.Warn(nodetext.LogOlderData, "node", p.node.Name())
	p.requestQuarantine(guard, protocol.IntentDataLost)
}

// BatchFailed marks the node as down, because a whole batch has failed.
func (h host) BatchFailed(_ monotime.Instant, node int, f *client.Fault) {
	p := h.peers[node]
	p.markDown(p.errorOf(f))
}

// Wall returns the time of day in microseconds since 1970.
func (h host) Wall() int64 { return h.wall().UnixMicro() }

// Clocks reads the clocks of this machine.
func (h host) Clocks() monotime.Clocks { return hostclock.Read(h.wall()) }
