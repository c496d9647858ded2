package guard

import (
	"cmp"
	"strconv"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// A quarantine outlasts the leases that a node has lost, but not its minimum holds. If no other nodes can restore
// those, a free lock does not prove that a scheduled job has not run. The node therefore stores the time of the loss,
// as the value of the mark ByClock, which such a loss always sets.

// byClockAfter returns the mark to store when w ends a quarantine in which the counters were not intact.
func (n *Node) byClockAfter(v view, w protocol.Watch) string {
	if forced := w.Need <= 0; forced || !w.ByClock {
		return formatFlag(w.ByClock)
	}
	lost := max(n.lostAt(), undated)
	if w.LostAgo > 0 {
		lost = max(lost, n.Time-w.LostAgo.Microseconds())
	}
	if w.Unrestored {
		lost = max(lost, n.latestLoss(v))
	}
	return strconv.FormatInt(lost, 10)
}

// latestLoss returns the latest time of the loss that has caused the quarantine, or 0 after a restart from the log,
// which lacks only the last moments. A failover loses as little, so only the start of the promoted server counts.
func (n *Node) latestLoss(v view) int64 {
	p, noticed := &n.Process, n.Time-n.credit(v.Nonce)*1000 // a client may notice a loss long afterwards
	switch emptied := v.blank() || n.recordedLoss(v.Nonce).Known(); {
	case p.Memory.HasEvicted(), emptied && p.Flushed:
		return noticed
	case !emptied && p.Logs && !p.Rewrites && !p.Rewrote: // a rewrite may mean that the log was turned on after the start
		return 0
	}
	return min(noticed, cmp.Or(p.Started, noticed)) // only a restart can have lost the data
}

// undated is the value of a mark that has no time.
const undated = 1

// lostAt returns the time in the mark, or 0 if there is none. It ignores a time that has not come yet, because
// after the clock was set back, that would stop all scheduled jobs until the clock has caught up.
func (n *Node) lostAt() int64 {
	if at, ok := protocol.ParseNumber(n.ByClock); ok && at > undated && int64(at) < n.Time {
		return int64(at)
	}
	return 0
}

// lostAgo returns protocol.HelloReply.LostAgo.
func (n *Node) lostAgo() time.Duration {
	if at := n.lostAt(); at > 0 {
		return time.Duration(n.Time-at) * time.Microsecond
	}
	return 0
}
