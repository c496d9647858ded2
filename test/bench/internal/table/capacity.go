package table

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
)

const capacityLeases = 50_000

// capacityRows are the loads whose cost to one Redis is measured.
type capacityRows struct{ unbatched, batched, held row }

func newCapacityRows(d time.Duration) capacityRows {
	onOne := func(d time.Duration, name string, c load.Config) row {
		c.N = 1
		return on(d, name, c, ours)
	}
	return capacityRows{
		unbatched: onOne(d, "16 processes with one caller each", load.Config{Workload: load.Solo, C: 1, Procs: 16}),
		batched:   onOne(d, "128 callers in one process", solo(128)),
		// In half a TTL, every lease is renewed.
		held: onOne(peers.TTL/2, fmt.Sprintf("%d leases in one process", capacityLeases),
			load.Config{Workload: load.Keep, C: 1, Leases: capacityLeases}),
	}
}

func (r capacityRows) section() section {
	return section{title: "Capacity", rows: []row{r.unbatched, r.batched, r.held}}
}

// WriteCapacity measures what locks cost a Redis server, and rewrites its parts of the page.
func WriteCapacity(ctx context.Context, c Config) error {
	rows := newCapacityRows(c.Duration)
	return c.write(ctx, []section{rows.section()}, func(m machine) []part { return capacityParts(m, c, rows) })
}

func capacityParts(m machine, c Config, rows capacityRows) []part {
	var b strings.Builder
	b.WriteString("| cost to the server | load | median | range |\n|---|---|---:|---:|\n")
	add := func(what, unit string, r row, of func(load.ServerCost) float64) {
		list := values(r.of(ours), func(r load.Result) float64 { return of(r.Server) })
		if len(list) > 0 {
			fmt.Fprintf(&b, "| %s | %s | **%.3g%s** | %.3g–%.3g |\n", what, r.name, median(list), unit, slices.Min(list), slices.Max(list))
		}
	}
	perCycle := func(c load.ServerCost) float64 { return c.MicrosPerCycle }
	add("CPU time for a cycle, unbatched", " µs", rows.unbatched, perCycle)
	add("CPU time for a cycle, batched", " µs", rows.batched, perCycle)
	add("CPU time for a renewal, batched", " µs", rows.held, func(c load.ServerCost) float64 { return c.MicrosPerRenewal })
	add("memory for a lease", " bytes", rows.held, func(c load.ServerCost) float64 { return c.BytesPerLease })
	add("keys left after all are released", "", rows.held, func(c load.ServerCost) float64 { return c.KeysLeft })
	fmt.Fprintf(&b, "\nErrors in all runs: %d.\n", faults(slices.Concat(rows.unbatched.of(ours), rows.batched.of(ours), rows.held.of(ours))))
	return []part{
		{name: "capacity", text: b.String()},
		{name: "capacity machine", text: m.table(c.runs())},
	}
}
