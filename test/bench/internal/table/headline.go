package table

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
)

// WriteHeadline measures Do on free locks beside the peers on Redis, and rewrites its parts of the page.
func WriteHeadline(ctx context.Context, c Config) error {
	list := headlineSections(c.Duration)
	return c.write(ctx, list, func(m machine) []part { return headlineParts(m, c, list) })
}

func headlineSections(d time.Duration) []section {
	beside := func(servers string, n int, callers []int, locks ...string) section {
		s := section{title: "Do"}
		for _, goroutines := range callers {
			c := solo(goroutines)
			c.N, c.Call = n, peers.CallDo
			s.rows = append(s.rows, on(d, servers+", "+callersText(goroutines), c, locks...))
		}
		return s
	}
	cluster := beside("a Cluster of three", 1, []int{1, 128}, ours, redsync, redsyncRueidis, redislock)
	cluster.onCluster = true
	return []section{
		beside("one Redis", 1, []int{1, 16, 128}, ours, redsync, redsyncRueidis, redislock, rueidislock),
		beside("five Redis", nodes, []int{1, 16, 128}, ours, redsync, redsyncFailfast, redsyncRueidis),
		cluster,
	}
}

func headlineParts(m machine, c Config, list []section) []part {
	var summary, slower strings.Builder
	summary.WriteString("| load | `Do`: calls/s | p99 | best peer | calls/s | p99 | ours ÷ its rate |\n|---|---:|---:|---|---:|---:|---:|\n")
	for _, s := range list {
		for _, r := range s.rows {
			peer := r.bestPeer()
			our, its := r.of(ours), r.of(peer)
			fmt.Fprintf(&summary, "| %s | %s | %s | %s | %s |\n", r.name, rateAndP99(our), peer, rateAndP99(its), ratioText(our, its, cycles))
			for _, loss := range peersBeside.losses(our, its, peer) {
				// These loads time the whole call, and not only the lock.
				fmt.Fprintf(&slower, "* `Do` on %s: %s.\n", r.name, strings.TrimPrefix(loss, "lock "))
			}
		}
	}
	lock := column{"lock", func(r row, run int) string { return r.runs[run].Peer }}
	return []part{
		{name: "headline", text: summary.String()},
		{name: "headline slower", text: cmp.Or(slower.String(), "At no load does the best peer have a higher rate or a lower p99.")},
		{name: "headline peers", text: callTable(list, lock, "ours ÷ its rate")},
		{name: "headline machine", text: m.table(c.runs())},
	}
}

// bestPeer returns the peer against which our rate has the lowest ratio. The first run of r must be ours.
func (r row) bestPeer() string {
	lead := func(c load.Config) float64 {
		if list := ratios(r.of(ours), r.of(c.Peer), cycles); len(list) > 0 {
			return median(list)
		}
		return math.Inf(1) // the peer has finished nothing
	}
	return slices.MinFunc(r.runs[1:], func(a, b load.Config) int { return cmp.Compare(lead(a), lead(b)) }).Peer
}
