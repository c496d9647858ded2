package table

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
	"example.com/redlock/test/internal/setup"
)

// onOneRedis are the sections about the Redis that an application has anyway.
func onOneRedis(d time.Duration) []section {
	first := load.Config{Workload: load.First, C: 1, N: 1, BestEffort: true}
	// A first lock lasts as long as it takes, whatever the duration of its run.
	return []section{
		{
			title: "The first lock on an empty server", about: firstLocks,
			text: "A new process opens its client and acquires one lock on a server that has just started, without " +
				"`redlock init`. Redlock uses best effort. The time includes both Open and Acquire.",
			rows: []row{on(time.Millisecond, "one node", first, ours, redsync)},
		},
		{
			title: "Checking for evictions", about: watchedEviction,
			text: "Each caller uses its own locks on one server, whose memory limit is never reached. With " +
				"volatile-lru, the default on hosted services, Redlock also reads the count of evicted keys with each " +
				"write.",
			rows: []row{policies(d, "1 goroutine", solo(1)), policies(d, "128 goroutines", solo(128))},
		},
		{
			title: "Redis Cluster", servers: "Cluster of three", onCluster: true,
			text: "Each caller uses its own locks, and both libraries take turns on one Cluster of three masters. " +
				"Redlock asks all three masters for each lock, whereas redsync asks one, through go-redis's Cluster " +
				"client.",
			rows: []row{on(d, "1 goroutine", solo(1), ours, redsync), on(d, "128 goroutines", solo(128), ours, redsync)},
		},
	}
}

// policies is a row that compares a server that never evicts with one that may.
func policies(d time.Duration, name string, c load.Config) row {
	c.Peer = ours
	c.N = 1
	never, may := c, c
	never.Policy = "noeviction"
	may.Policy = "volatile-lru"
	return plain(d, name, never, may)
}

// runOnCluster is run with one new cluster for all runs of the round.
func (r row) runOnCluster(ctx context.Context, round int, progress io.Writer) error {
	// Under load no master is to be taken for dead. This is the default of Redis.
	cluster, err := setup.StartCluster(ctx, redisserver.ClusterOptions{NodeTimeout: 15 * time.Second})
	if err != nil {
		return err
	}
	if err := peers.InitNew(ctx, cluster.URLs); err != nil {
		return errors.Join(err, cluster.Stop())
	}
	r.runs = slices.Clone(r.runs)
	for i := range r.runs {
		r.runs[i].Nodes = cluster.URLs
	}
	return errors.Join(r.run(ctx, round, progress), cluster.Stop())
}

func lockMillis(r load.Result) float64 { return r.LockMaxUs / 1000 }

// writeFirst adds the table of a row in which each run takes one lock.
func (r row) writeFirst(b *strings.Builder) {
	b.WriteString("\n| lock | time in ms | its time ÷ ours |\n|---|---:|---:|\n")
	for i, c := range r.runs {
		ratio := ""
		if c.Peer != ours {
			ratio = ratioText(r.results[i], r.of(ours), lockMillis)
		}
		fmt.Fprintf(b, "| %s | %s | %s |\n", c.Peer, spread(values(r.results[i], lockMillis)), ratio)
	}
}

// writePolicies adds the table of a row of policies.
func (r row) writePolicies(b *strings.Builder) {
	fmt.Fprintf(b, "\n**%s**\n\n%s rate ratio |\n|---|%s\n", r.name, header, strings.Repeat("---:|", 10))
	for i, c := range r.runs {
		rate := ""
		if i > 0 {
			rate = ratioText(r.results[i], r.results[0], cycles)
		}
		fmt.Fprintf(b, "%s %s |\n", line(c.Peer+", "+c.Policy, r.results[i]), rate)
	}
}
