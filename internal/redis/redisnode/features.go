package redisnode

import (
	"fmt"
	"sync/atomic"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
)

// features is what a node has found out about its server by trying. The version that a server reports
// says little: Kvrocks calls itself 4.0, and a proxy may refuse what the server behind it could do.
type features struct {
	// probed is true once a hello has passed the probes that are not repeated.
	probed atomic.Bool
	// helloFailed is true if the last hello has ended with an error.
	helloFailed atomic.Bool
	// hasPassed is true if any hello has passed its probes.
	hasPassed atomic.Bool
	// notSharded is true once checkNotSharded has passed.
	notSharded atomic.Bool
	// evalOnly is true if the server refuses the commands of the script cache.
	evalOnly atomic.Bool
	// subscribeWasRefused is true if the server has ever refused a subscription.
	subscribeWasRefused atomic.Bool
	// mayMerge is true if the last hello found that the user may run MGET and ZMSCORE.
	mayMerge atomic.Bool
	// stoppedMerging is true if one of those commands was refused anyway, for example by a proxy, or if MGET
	// has returned a huge value. A hello would detect neither.
	stoppedMerging atomic.Bool
	// oneInfoSection is true if INFO takes only one section, as before Redis 7.
	oneInfoSection atomic.Bool
	// infoDenied is true if the user may not read the server's id: see serverID.
	infoDenied atomic.Bool
	// scripted is true if the last hello found that the script has to acquire locks: see framesWork.
	scripted atomic.Bool
}

// framesWork reports whether plain commands may acquire locks and read the clock. In doubt, the script is safe.
func (c *commandCheck) framesWork(state codec.State) bool {
	if outcomeOf("SET PXAT", c.inScript, state.ProbeErrors)+outcomeOf("TIME", c.inScript, state.ProbeErrors) != "" {
		return false
	}
	if len(c.plain) == 0 {
		return true
	}
	// In Dragonfly 1.40, a late SET deletes the key despite NX or XX, and so would end another client's lease.
	setWorks := outcomeOf("SET PXAT", c.plain, c.plainFailures) == "" && outcomeOf("SET PXAT", c.plain, c.plainReplies) == nil
	// TIME has followed the script, unless a proxy that we do not recognise has answered from its own clock.
	var seconds, micros int64
	_, err := fmt.Sscanf(fmt.Sprint(outcomeOf("TIME", c.plain, c.plainReplies)), "[%d %d]", &seconds, &micros)
	later := seconds*1e6 + micros - state.Node.Time
	return setWorks && err == nil && 0 <= later && later <= c.took.Microseconds()
}

// needsPlainWrite reports whether only a write outside a script can show that the server accepts writes. Before
// Redis 7, scripts ignore min-replicas-to-write, so a master that was cut off would keep granting and renewing leases.
func (n *Node) needsPlainWrite() bool { return n.scripted.Load() || n.oneInfoSection.Load() }

// merges reports whether acquires and releases in k may share commands. Plain keys may not, because they
// belong to the application: the user may lack access to one, and MGET could return a huge value.
func (n *Node) merges(k protocol.Keyspace) bool {
	return !k.Plain && n.mayMerge.Load() && !n.stoppedMerging.Load()
}

// firstEvalMode returns the mode to try first.
func (n *Node) firstEvalMode() codec.EvalMode {
	if n.evalOnly.Load() {
		return codec.EvalOnlyBySource
	}
	return codec.EvalBySHA
}

// noteEvalMode records that a script has run in this mode.
func (n *Node) noteEvalMode(mode codec.EvalMode) {
	if mode == codec.EvalOnlyBySource {
		n.evalOnly.Store(true)
	}
}
