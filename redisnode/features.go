package redisnode

import (
	"sync/atomic"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode/internal/codec"
)

// features is what a node has found out about its server by trying. The version that a server reports
// says little: Kvrocks calls itself 4.0, and a proxy may refuse what the server behind it could do.
type features struct {
	// probed is true once a hello has passed the probes that are not repeated.
	probed atomic.Bool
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
	// oneInfoSection is true if INFO takes only one section, as in Redis 6.2.
	oneInfoSection atomic.Bool
	// ignoresNX is true if a SET whose expiry has passed deletes the key despite its options, as in
	// Dragonfly 1.40. A late SET would then end another client's lease, so the script acquires locks
	// instead.
	ignoresNX atomic.Bool
}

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
