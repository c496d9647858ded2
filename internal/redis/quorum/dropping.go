package quorum

import (
	"errors"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/shared/wait"
)

// A node that keeps dropping its connections lets each hello succeed, which ends the back-off of lasting.go. So the end
// of such a connection counts as a failed hello.

const (
	// shortestIdleTimeout is the earliest time at which a healthy server closes an idle connection.
	shortestIdleTimeout = time.Second
	// minDroppingTime makes the back-off begin at a second. A shorter one would cost a job too many logins.
	minDroppingTime = 10 * time.Second
	// subscriptionSpacing is the minimum time from a subscription to the next connection that gets one, at a node that keeps
	// dropping them. Each costs a login, but waiters poll without one.
	subscriptionSpacing = 5 * time.Second
)

var errKeepsDropping = errors.New("the connection keeps being closed soon after it is made")

// dropState records how often a node's connections end. Backend.mu guards it.
type dropState struct {
	// commands has the connections that have carried an accepted hello.
	commands, subscriptions wait.Redials
	// lasted is how long the last of commands that has ended was open.
	lasted time.Duration
	// awaitsHello is set from that end until the next hello.
	awaitsHello bool
	// unsubscribed is when a wanted subscription last failed or ended, or zero.
	unsubscribed monotime.Instant
}

// backOffIfDropping is called when the connection for commands has ended. It reports whether it has begun a back-off.
// b.mu is held.
func (p *peer) backOffIfDropping() bool {
	b, d := p.backend, &p.drops
	d.lasted = d.commands.Age()
	d.awaitsHello = true
	// A server that merely closes idle connections spares subscriptions, and connections that guard leases.
	losesSubscriptions := d.unsubscribed != 0 && b.now.Sub(d.unsubscribed) < 2*subscriptionSpacing
	faulty := d.lasted < shortestIdleTimeout || losesSubscriptions && b.machine.InUse() || p.link.GuardsLeases()
	droppingFor := max(d.commands.Duration(), minDroppingTime)
	delay := 2*wait.LastingBackoff(droppingFor) - d.lasted // a subscription may follow each connection
	if !faulty || d.commands.Duration() == 0 || delay <= 0 || p.leasesDependOnIt() || b.isClosed() {
		return false
	}
	p.hello.failingSince = monotime.Earlier(p.hello.failingSince, b.now.Add(-droppingFor))
	p.reject(&protocol.CallError{Err: errKeepsDropping, RetryAfter: delay})
	return true
}

// watchesRedial reports whether the next request should come with a hello. In the checked mode a request reconnects by
// itself, and only a hello shows how long the new connection lasts. b.mu is held.
func (p *peer) watchesRedial() bool {
	d := &p.drops
	return d.awaitsHello && (p.backend.machine.HasWaiters() || d.commands.Duration() > 0)
}

// delaysSubscription reports whether the node keeps dropping connections, and the present one should go without a
// subscription. That ends once the connection has lasted, because the fault may be over.
func (d *dropState) delaysSubscription() bool {
	age := d.commands.Age()
	if d.commands.Duration() == 0 || age >= wait.MaxLastingBackoff {
		return false
	}
	return d.lasted < shortestIdleTimeout || d.subscriptions.Age()-age < subscriptionSpacing
}
