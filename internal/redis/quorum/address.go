package quorum

import (
	"context"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/shared/nodetext"
	"example.com/redlock/internal/shared/wait"
)

// An address may move to another server while our connection to the old one stays open. The old server's last lease
// must end within the new server's quarantine, so a backend that uses locks checks regularly where the address leads.
// An idle backend does not, and its next request waits for a check instead.
//
// The check is no part of a hello. A hello comes only with a request, which is too late for a holder that seldom
// renews, and a slow dial would spoil its reading of the clock.
//
// A check that cannot tell changes nothing. A full server, a DNS outage or a rotated password would otherwise stop all work
// over a healthy connection.

// maxAddressInterval is the longest time between two checks.
const maxAddressInterval = 10 * time.Second

// addressState schedules the checks of a node's address. Backend.mu guards it.
type addressState struct {
	// due is when the next check should begin.
	due monotime.Instant
	// timer begins that check if there are leases or waiters then.
	timer    *time.Timer
	inFlight bool
	// staleAt is when the check in flight becomes too old to count. Only a frozen process lets it last that long.
	staleAt monotime.Instant
	// overdue is set while a check is in flight that is so late that requests must wait for it.
	overdue bool
	// failures counts the checks in a row that have failed.
	failures int
}

// addressInterval is the time between two checks. Requests may use the old server for a quarter longer, which is still
// less than the half of MaxTTL that a quarantine has to spare.
func (b *Backend) addressInterval() time.Duration {
	return min(client.MasterValidity(b.cfg.MaxTTL), maxAddressInterval)
}

// checkAddressIfDue is called for a node that is about to be used for a lock, or is in use. b.mu is held.
func (p *peer) checkAddressIfDue() {
	b, state := p.backend, &p.address
	switch {
	case b.isClosed():
	case state.inFlight:
		state.overdue = state.overdue || b.now > state.staleAt
	case b.now < state.due:
		p.awaitAddressCheck()
	case !p.node.CanCheckAddress():
		state.due = b.now.Add(b.addressInterval())
		p.awaitAddressCheck()
	default:
		began := b.now
		stopTimer(&state.timer)
		state.inFlight = true
		state.staleAt = began.Add(membership.Timeout(p.node) + b.addressInterval())
		state.overdue = began.Sub(state.due) > b.addressInterval()/4
		b.background.Go(func() { p.checkAddress(began) })
	}
}

// awaitAddressCheck starts the timer for the next check, unless it runs. b.mu is held.
func (p *peer) awaitAddressCheck() {
	b, state := p.backend, &p.address
	if state.timer != nil {
		return
	}
	b.startTimer(&state.timer, state.due.Sub(b.now), func() {
		if holds := !b.machine.LeasesSurviveOn(0); holds || b.machine.HasWaiters() {
			p.checkAddressIfDue()
		}
	})
}

// checkAddress runs one check, in a goroutine of its own.
func (p *peer) checkAddress(began monotime.Instant) {
	b, state := p.backend, &p.address
	ctx, cancel := context.WithTimeout(b.ctx, membership.Timeout(p.node))
	defer cancel()
	moved, err := p.node.CheckAddress(ctx)

	b.lockAndReadClock()
	defer b.flushAndUnlock()
	state.inFlight = false
	state.overdue = false
	if b.isClosed() {
		return
	}
	if b.now > state.staleAt && !moved {
		p.checkAddressIfDue()
		return
	}
	if err == nil {
		state.failures = 0
		state.due = max(began.Add(b.addressInterval()), b.now)
	} else { // the first retry is early enough to keep the old server's leases within the quarantine
		state.due = b.now.Add(wait.Backoff(state.failures, b.addressInterval()/4, maxAddressInterval))
		state.failures++
	}
	p.awaitAddressCheck()
	switch {
	case moved:
		b.cfg.Logger.Warn(nodetext.LogAddressMoved, "node", p.node.Name())
		p.link.RequireHello(b.now)
	case state.failures == 2 && p.link.Ready(): // an outage is reported anyway
		b.cfg.Logger.Warn(nodetext.LogAddressUnchecked, "node", p.node.Name(), "err", err)
	}
}

// awaitsAddressCheck reports whether the node's batches are held back. b.mu is held.
func (p *peer) awaitsAddressCheck() bool { return p.address.overdue && p.link.Ready() }
