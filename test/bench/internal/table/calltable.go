package table

import (
	"fmt"
	"strings"

	"example.com/redlock/test/bench/internal/load"
)

func roundTrips(r load.Result) float64       { return r.Server.RepliesPerCycle }
func commandsPerCycle(r load.Result) float64 { return r.Server.CommandsPerCycle }

func twoDecimals(n float64) string { return fmt.Sprintf("%.2f", n) }

// callTable has a line for each run of loads with a load.Config.Call. The column name tells the runs of a row
// apart, and the column with ratioTitle divides the rate of the row's first run by that of each other run.
func callTable(list []section, name column, ratioTitle string) string {
	columns := []column{
		medianColumn("calls/s", cycles, count), medianColumn("p50", lockP50, span), medianColumn("p99", lockP99, span),
		ratioColumn(ratioTitle, cycles),
		medianColumn("round trips", roundTrips, orDash(twoDecimals)), medianColumn("commands", commandsPerCycle, orDash(count)),
	}
	var b strings.Builder
	fmt.Fprintf(&b, "| load | %s |", name.title)
	for _, c := range columns {
		fmt.Fprintf(&b, " %s |", c.title)
	}
	fmt.Fprintf(&b, " errors |\n|---|---|%s\n", strings.Repeat("---:|", len(columns)+1))
	for _, s := range list {
		for _, r := range s.rows {
			for i := range r.runs {
				fmt.Fprintf(&b, "| %s | %s |", r.name, name.cell(r, i))
				for _, c := range columns {
					fmt.Fprintf(&b, " %s |", c.cell(r, i))
				}
				fmt.Fprintf(&b, " %d |\n", faults(r.results[i]))
			}
		}
	}
	return b.String()
}
