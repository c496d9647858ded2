package table

import (
	"context"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

// SetRun is the length of most runs of WriteSets, after the time to settle.
const SetRun = 4 * time.Second

// WriteSets measures AcquireAll on one Redis beside redislock, and rewrites its parts of the page.
func WriteSets(ctx context.Context, c Config) error {
	list := setSections(c.Duration)
	return c.write(ctx, list, func(m machine) []part { return setParts(m, c, list) })
}

func setSections(d time.Duration) []section {
	bystanders := setRequests(100, 1, 3, 100)
	bystanders.LongHolder, bystanders.Settle = true, load.BlockedFor
	return []section{{title: "one Redis", rows: []row{
		besideOneLock(d/8, "two free locks", load.Config{Workload: load.Solo, Batch: 2}, redislock),
		besideOneLock(d/8, "100 free locks", load.Config{Workload: load.Solo, Batch: 100}, redislock),
		on(d, "bystanders, 100 a second", bystanders, ours, redislock),
		on(d, "transfers, 200 a second", setRequests(200, 3, 2, 20), ours, redislock),
		on(d, "transfers, 300 a second", setRequests(300, 3, 2, 20), ours, redislock),
	}}}
}

// setRequests is a load in which each request locks size of the items.
func setRequests(rate float64, lockers, size, items int) load.Config {
	c := arrivals(rate, lockers)
	c.Batch, c.Items, c.Hold = size, items, 10*time.Millisecond
	return c
}

func setParts(m machine, c Config, list []section) []part {
	return []part{
		{name: "sets free", text: runTable(list, load.Solo, p50Column, p50RatioColumn)},
		{name: "sets arrivals", text: runTable(list, load.Arrivals,
			finishedColumn, servedColumn, rateRatioColumn, p50Column, p99Column, commandsColumn)},
		{name: "sets machine", text: m.table(c.runs())},
	}
}
