package quorum

import (
	"slices"
	"time"

	"example.com/redlock/internal/monotime"
	"example.com/redlock/internal/redis/client"
	"example.com/redlock/internal/redis/membership"
	"example.com/redlock/internal/shared/random"
)

// Every client of a server finds its quarantine at the same moment, and each poll costs that server two scripts.
// So only the clients that need the node poll it often. An idle client polls a few times, and catches up when it
// is next used.

const (
	// maxPollInterval is the longest time between two polls of a node that is needed.
	maxPollInterval = time.Second
	// idlePolls is about how often an idle client polls during a quarantine.
	idlePolls = 3
	// If the polls of different clients are less than crowdedGap apart, the clients count as a crowd. See
	// leaveLiftToCrowd.
	crowdedGap = 100 * time.Millisecond
	// The last polls of a crowd are spread over the length of the quarantine divided by crowdSpread.
	crowdSpread = 5
)

// pollState schedules the polls of a node in quarantine. Backend.mu guards it.
type pollState struct {
	// timer runs pollQuarantine. It is nil unless a poll is scheduled.
	timer *time.Timer
	// idle is set if the interval before that poll may be longer than maxPollInterval.
	idle bool
	// lastSent is when the last poll began.
	lastSent monotime.Instant
	// lastNeeded is when a quarantine last blocked an operation, or zero.
	lastNeeded monotime.Instant
}

// schedulePoll schedules the next poll of p.quarantine, unless one is scheduled. It comes no later than the
// end of the quarantine. b.mu is held.
func (p *peer) schedulePoll() {
	b := p.backend
	if p.poll.timer != nil || b.isShutDown() {
		return
	}
	left := b.quarantineLeft(p.quarantine)
	delay := p.choosePollInterval()
	if left > 0 {
		delay = min(delay, left+time.Millisecond)
	}
	p.pollIn(delay)
}

// pollIn runs pollQuarantine after d, in place of a poll that is scheduled. b.mu is held.
func (p *peer) pollIn(d time.Duration) {
	b := p.backend
	b.startTimer(&p.poll.timer, d, func() { go p.pollQuarantine(b.ctx) })
}

// choosePollInterval returns the interval before the next poll, and sets p.poll.idle. b.mu is held.
//
// The jitter desynchronises clients that found the quarantine at the same time. While clocks are in doubt, such
// clients would otherwise overwrite each other's clock records and restart the quarantine.
func (p *peer) choosePollInterval() time.Duration {
	mean := p.idleTime() / idlePolls
	p.poll.idle = mean > maxPollInterval
	if p.poll.idle {
		return mean/2 + random.N(mean)
	}
	return maxPollInterval - random.N(maxPollInterval/2)
}

// idleTime returns how long there has been no reason to poll often, up to the length of the quarantine. b.mu is held.
func (p *peer) idleTime() time.Duration {
	b, q := p.backend, p.quarantine
	// Leases on the other nodes should be copied to this one as soon as it votes.
	if b.machine.HasWaiters() || len(b.peers) > 1 && slices.ContainsFunc(b.machine.Attempts(), (*client.Attempt).Held) {
		return 0
	}
	idle := q.Need()
	if p.poll.lastNeeded != 0 {
		idle = min(idle, b.now.Sub(p.poll.lastNeeded))
	}
	if overdue := q.Credit(b.clock.Awake()) - q.Need(); overdue >= 0 { // a lift that fails is retried with back-off
		idle = min(idle, overdue)
	}
	return idle
}

// markNeeded records that an operation needs the quarantine to end. If the client was idle, the quarantine may
// have ended long ago, so the operation waits for a hello instead of being refused. b.mu is held.
func (p *peer) markNeeded() {
	now := p.backend.now
	p.poll.lastNeeded = now
	if !p.poll.idle {
		return
	}
	p.poll.idle = false
	p.pollIn(0)
	if now.Sub(max(p.poll.lastSent, p.hello.lastSent)) > maxPollInterval {
		p.link.RequireHello(now)
	}
}

// leaveLiftToCrowd spreads out the final polls of idle clients when many clients are polling. gap is the time
// between this client's poll and the previous report from any client. If polls are that frequent, some client will
// lift the quarantine on time, so the idle clients need not all poll at the moment when it ends. b.mu is held.
func (p *peer) leaveLiftToCrowd(q *membership.Quarantine, gap time.Duration) {
	b := p.backend
	left := b.quarantineLeft(q)
	if gap >= crowdedGap || !p.poll.idle || q != p.quarantine || left == 0 || b.isShutDown() {
		return
	}
	delay := p.choosePollInterval()
	if delay > left {
		delay = left + random.N(q.Need()/crowdSpread)
	}
	p.pollIn(delay)
}
