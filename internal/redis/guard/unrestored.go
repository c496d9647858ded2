package guard

import (
	"strconv"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// A quarantine outlasts the leases that a node has lost, but not its minimum holds. If no other nodes can restore
// those, a free lock does not prove that a scheduled job has not run. The node therefore stores the time of the loss,
// as the value of the mark ByClock, which such a loss always sets.

// byClockAfter returns the mark to store when w ends a quarantine in which the counters were not intact.
func (n *Node) byClockAfter(v view, w protocol.Watch) string {
	if !w.Unrestored {
		return formatFlag(w.ByClock)
	}
	lost := n.Time - n.credit(v.Nonce)*1000 // when a client noticed the loss, which may be long afterwards
	// Without a flush or an eviction, only a restart loses data. A promoted replica has all but the last moment's.
	if p := &n.Process; p.Started > 0 && !p.Flushed && !p.Memory.HasEvicted() {
		lost = min(lost, p.Started)
	}
	return strconv.FormatInt(max(lost, n.lostAt(), undated), 10)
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
