package guard

import (
	"fmt"
	"strings"

	"example.com/redlock/internal/redis/protocol"
)

// A server is Evicting if that was noticed evictsOften times without a vote in between, over evictsFor,
// and within evictedLately. Both are in milliseconds of its own clock. All this only decides whether
// callers wait, never whether it votes.
const (
	evictsOften   = 3
	evictsFor     = 1000
	evictedLately = 2000
	// rowEndsAfter is the pause after which evictions are counted anew: about a default quarantine.
	// Nobody may have been there to end that.
	rowEndsAfter = 45_000
)

// evictions is what was seen of the keys that a process has evicted. It names the process, because
// clients of earlier versions bring a node through a restart without touching it.
type evictions struct {
	runID, count string
	// nonce is the quarantine that evictions have caused, if any. They were noticed so many times,
	// from first to last, in milliseconds.
	nonce              string
	times, first, last int64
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
		return evictions{words[0], words[1], words[2], millis(words[3]), millis(words[4]), millis(words[5])}
	}
	return evictions{}
}

// evicted reports whether the process may have evicted keys since the guard was last checked.
// A lower count tells nothing good either: the statistics were reset. A missing count may have
// been evicted itself.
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

// noteEvictions stores the present count, before the guard is replaced by one with this nonce.
func (n *Node) noteEvictions(nonce string) {
	if n.Process.Memory.Evicted == "" {
		return
	}
	v, seen, now := n.view(), parseEvictions(n.Evictions), n.Time/1000
	next := evictions{runID: n.Process.RunID, count: n.Process.Memory.Evicted}
	switch {
	case v.evicted && v.Nonce != "" && v.Nonce == seen.nonce && now-seen.last < rowEndsAfter:
		next.nonce, next.times, next.first, next.last = nonce, seen.times+1, seen.first, now
	case v.evicted:
		next.nonce, next.times, next.first, next.last = nonce, 1, now, now
	case nonce == seen.nonce:
		next.nonce, next.times, next.first, next.last = nonce, seen.times, seen.first, seen.last
	}
	n.Evictions = next.String()
}

// eviction says what evicted keys have to do with the quarantine nonce.
func (n *Node) eviction(nonce string) protocol.Eviction {
	seen := parseEvictions(n.Evictions)
	since := n.Time/1000 - seen.last
	switch {
	case seen.nonce != nonce:
		return protocol.NotEvicted
	case seen.times >= evictsOften && seen.last-seen.first >= evictsFor && since >= 0 && since < evictedLately:
		return protocol.Evicting
	}
	return protocol.Evicted
}
