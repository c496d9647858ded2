package table

import (
	"fmt"
	"strings"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
)

// slowerList lists every comparison that a peer wins, so that no reader has to search for it.
func slowerList(list []section) string {
	var b strings.Builder
	for _, s := range list {
		for _, r := range s.rows {
			for i, c := range r.runs {
				if c.Peer == ours || peers.IsBaseline(c.Peer) {
					continue
				}
				for _, loss := range s.about.losses(r.of(ours), r.results[i], c.Peer) {
					fmt.Fprintf(&b, "* %s, %s: %s.\n", s.title, r.name, loss)
				}
			}
		}
	}
	if b.Len() == 0 {
		return "With all nodes running, no other lock in these tables has a higher rate or a lower p99 for acquiring."
	}
	return b.String()
}

// losses describes each figure in which the results of a peer are better than ours. It is empty
// for the subjects that compare a lock with itself.
func (about subject) losses(our, its []load.Result, peer string) []string {
	var list []string
	switch about {
	case peersBeside:
		if rate := ratio(our, its, cycles); rate < 1 {
			list = append(list, fmt.Sprintf("%.2f times the rate of %s", rate, peer))
		}
		if p99 := ratio(our, its, lockP99); p99 > 1 {
			list = append(list, fmt.Sprintf("lock p99 %.2f times as high as with %s", p99, peer))
		}
	case firstLocks:
		if took := ratio(its, our, lockMillis); took < 1 {
			list = append(list, fmt.Sprintf("%s needs %.2f times our time", peer, took))
		}
	}
	return list
}
