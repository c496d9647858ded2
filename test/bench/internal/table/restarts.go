package table

import (
	"context"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
)

// restartRow is one row of the table of restarts.
type restartRow struct {
	title string
	load.Restart
	// once marks a row that takes too long for several rounds.
	once bool
}

var restartRows = []restartRow{
	{title: "immediate restart", Restart: load.Restart{Leases: 10_000, TTL: peers.TTL}},
	{title: "restart after 3 s", Restart: load.Restart{Leases: 10_000, TTL: peers.TTL, Down: 3 * time.Second}},
	{title: "restart, 20 ms away", Restart: load.Restart{Leases: 10_000, TTL: peers.TTL, RoundTrip: 20 * time.Millisecond}},
	// After a split vote among the sentinels, a failover takes longer than the default TTL.
	{title: "Sentinel failover, TTL of 20 s", Restart: load.Restart{Leases: 10_000, TTL: 20 * time.Second, Sentinel: true}},
	{title: "restart, TTL of 30 s, one run", Restart: load.Restart{Leases: 100_000, TTL: 30 * time.Second}, once: true},
}

// WriteRestarts measures how best effort recovers from the faults that have only in their title, and
// rewrites their parts of the page.
func WriteRestarts(ctx context.Context, c Config, only string) error {
	if err := checkPage(c.Path, restartParts("", machine{}, 0)); err != nil { // before anything is measured
		return err
	}
	m, err := thisMachine(ctx)
	if err != nil {
		return err
	}
	rows := ""
	for _, row := range restartRows {
		if !strings.Contains(row.title, only) {
			continue
		}
		text, err := row.measure(ctx, c)
		if err != nil {
			return fmt.Errorf("%s: %w", row.title, err)
		}
		rows += text
	}
	if rows == "" {
		return fmt.Errorf("no fault has %q in its title", only)
	}
	m.loadAfter = loadAverage()
	return rewritePage(c.Path, restartParts(rows, m, c.Rounds))
}

func (row restartRow) measure(ctx context.Context, c Config) (string, error) {
	if row.once {
		c.Rounds = 1
	}
	var resumed, settled []float64
	lost := 0
	for range c.Rounds {
		r, err := row.Run(ctx)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(c.Progress, "%s: %+v\n", row.title, r)
		resumed = append(resumed, r.Resumed.Seconds())
		settled = append(settled, r.Settled.Seconds())
		lost = max(lost, r.Lost)
	}
	return fmt.Sprintf("| %s | %d | %d | %s | %s |\n", row.title, row.Leases, lost, spread(settled), spread(resumed)), nil
}

func restartParts(rows string, m machine, rounds int) []part {
	const head = "| fault | leases | most lost in a run | seconds until each is restored or lost | seconds until new locks |\n|---|---:|---:|---:|---:|\n"
	return []part{
		{name: "restarts", text: head + rows},
		{name: "restarts machine", text: m.table(fmt.Sprintf("rounds: %d; medians, with the minimum and maximum", rounds))},
	}
}
