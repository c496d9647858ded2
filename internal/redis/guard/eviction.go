package guard

import (
	"fmt"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// A server is Evicting if that was noticed evictingMinCount times without a vote in between, over evictingMinSpan,
// and within evictingMaxAge. The last two are in milliseconds of its own clock. All this only decides
// whether callers wait, never whether it votes.
const (
	evictingMinCount = 3
	evictingMinSpan  = 1000
	evictingMaxAge   = 2000
	// evictionStreakGap is the pause after which evictions are counted from zero: about a default quarantine.
	// Nobody may have been there to end that.
	evictionStreakGap = 45_000
)

// evictions is the stored record of the keys that a process has evicted. It names the process,
// because clients of earlier versions bring a node through a restart without touching the record.
type evictions struct {
	runID string
	count string // evicted_keys
	nonce string // the quarantine that evictions have caused, if any
	times int64  // how often evictions were noticed
	first int64  // when they were first noticed, in milliseconds
	last  int64  // when they were last noticed
}

func (e evictions) String() string {
	if e.nonce == "" {
		return e.runID + " " + e.count
	}
	return fmt.Sprintf("%s %s %s %d %d %d", e.runID, e.count, e.nonce, e.times, e.first, e.last)
}

func parseEvictions(text string) evictions {
	switch words := strings.Split(text, " "); len(words) {
	case 2:
		return evictions{runID: words[0], count: words[1]}
	case 6:
		return evictions{words[0], words[1], words[2], parseMillis(words[3]), parseMillis(words[4]), parseMillis(words[5])}
	}
	return evictions{}
}

// evicted reports whether the process may have evicted keys since the guard was last checked.
// A lower count is no better than a higher one: the statistics were reset. A missing count may
// have been evicted itself.
func (n *Node) evicted() bool {
	memory, seen := n.Process.Memory, parseEvictions(n.Evictions)
	switch {
	case memory.Evicted == "": // such a server is unfit if it can evict
		return false
	case seen.runID == n.Process.RunID:
		return seen.count != memory.Evicted
	}
	return memory.MayEvict() && memory.Evicted != "0"
}

// recordEvictions stores the present count, before the guard is replaced by one with this nonce.
func (n *Node) recordEvictions(nonce string) {
	if n.Process.Memory.Evicted == "" {
		return
	}
	v := n.view()
	seen := parseEvictions(n.Evictions)
	now := n.Time / 1000
	var next evictions
	switch {
	case v.evicted && v.Nonce != "" && v.Nonce == seen.nonce && now-seen.last < evictionStreakGap: // evicted again
		next = evictions{nonce: nonce, times: seen.times + 1, first: seen.first, last: now}
	case v.evicted:
		next = evictions{nonce: nonce, times: 1, first: now, last: now}
	case nonce == seen.nonce:
		next = seen
	}
	next.runID = n.Process.RunID
	next.count = n.Process.Memory.Evicted
	n.Evictions = next.String()
}

// eviction says what evicted keys have to do with the quarantine nonce.
func (n *Node) eviction(nonce string) protocol.Eviction {
	seen := parseEvictions(n.Evictions)
	since := n.Time/1000 - seen.last
	switch {
	case seen.nonce != nonce:
		return protocol.NotEvicted
	case seen.times >= evictingMinCount && seen.last-seen.first >= evictingMinSpan && since >= 0 && since < evictingMaxAge:
		return protocol.Evicting
	}
	return protocol.Evicted
}
