package table

import (
	"fmt"
	"strings"

	"example.com/redlock/test/bench/internal/load"
)

// column is a figure in the tables of semaphores and sets.
type column struct {
	title string
	cell  func(r row, run int) string
}

var (
	finishedColumn  = medianColumn("finished/s", cycles, count)
	servedColumn    = spreadColumn("served", servedShare)
	refusedColumn   = spreadColumn("refused in time", servedShare)
	usedColumn      = spreadColumn("finished ÷ capacity", usedCapacity)
	p50Column       = medianColumn("wait p50", lockP50, orDash(span))
	p99Column       = medianColumn("p99", lockP99, orDash(span))
	p50RatioColumn  = ratioColumn("ours ÷ its p50", lockP50)
	rateRatioColumn = ratioColumn("ours ÷ its rate", cycles)
	commandsColumn  = medianColumn("commands", commands, orDash(count))
)

func servedShare(r load.Result) float64  { return r.Served }
func usedCapacity(r load.Result) float64 { return r.CyclesPerS / r.CapacityPerS }
func commands(r load.Result) float64     { return r.CommandsPerRequest }

// orDash formats a figure for which 0 means that there was nothing to measure.
func orDash(format func(float64) string) func(float64) string {
	return func(n float64) string {
		if n == 0 {
			return "–"
		}
		return format(n)
	}
}

func medianColumn(title string, of func(load.Result) float64, format func(float64) string) column {
	return column{title, func(r row, run int) string { return format(median(values(r.results[run], of))) }}
}

func spreadColumn(title string, of func(load.Result) float64) column {
	return column{title, func(r row, run int) string { return spread(values(r.results[run], of)) }}
}

// ratioColumn compares the first run of a row, which is ours, with each of the others.
func ratioColumn(title string, of func(load.Result) float64) column {
	return column{title, func(r row, run int) string {
		if run == 0 || median(values(r.results[0], of)) == 0 {
			return ""
		}
		return ratioText(r.results[0], r.results[run], of)
	}}
}

// runTable has a line for each run of the rows with the given workload.
func runTable(list []section, workload string, columns ...column) string {
	var b strings.Builder
	b.WriteString("| store | load | lock |")
	for _, c := range columns {
		fmt.Fprintf(&b, " %s |", c.title)
	}
	fmt.Fprintf(&b, " errors and overlaps |\n|---|---|---|%s\n", strings.Repeat("---:|", len(columns)+1))
	for _, s := range list {
		for _, r := range s.rows {
			if r.runs[0].Workload == workload {
				r.writeRuns(&b, s.title, columns)
			}
		}
	}
	return b.String()
}

func (r row) writeRuns(b *strings.Builder, store string, columns []column) {
	for i, run := range r.runs {
		name := r.name
		if run.Slots == 0 && run.Batch == 1 { // the baseline of besideOneLock
			name = "one free lock"
		}
		fmt.Fprintf(b, "| %s | %s | %s |", store, name, run.Peer)
		for _, c := range columns {
			fmt.Fprintf(b, " %s |", c.cell(r, i))
		}
		fmt.Fprintf(b, " %d |\n", faults(r.results[i]))
	}
}
