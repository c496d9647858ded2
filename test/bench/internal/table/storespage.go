package table

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/peers"
)

// storesParts returns the parts of the page that WriteStores owns.
func storesParts(m machine, c Config, list []section) []part {
	return []part{
		{name: "stores summary", text: storesSummary(list)},
		{name: "stores slower", text: slowerList(list)},
		{name: "stores peers", text: storesBeside(list, "other lock", isUsualLock)},
		{name: "stores baselines", text: storesBeside(list, "baseline", peers.IsBaseline)},
		{name: "stores listing", text: storesListing(list)},
		{name: "stores machine", text: m.table(c.runs())},
	}
}

const storesHeader = `
| store | 1 caller: locks/s | p99 | 16 callers: locks/s | p99 | one name: locks/s | p99 | hand-over | errors and overlaps |
|---|---:|---:|---:|---:|---:|---:|---:|---:|
`

// storesSummary has this project's figures, with a line for each store.
func storesSummary(list []section) string {
	var b strings.Builder
	b.WriteString(storesHeader)
	for _, s := range list {
		s.writeStore(&b)
	}
	return b.String()
}

// writeStore adds the line of one store. Its last row is the contended one.
func (s section) writeStore(b *strings.Builder) {
	fmt.Fprintf(b, "| %s |", s.title)
	var results []load.Result
	var faulty int64
	for _, r := range s.rows {
		results = r.of(ours)
		fmt.Fprintf(b, " %s |", rateAndP99(results))
		faulty += faults(slices.Concat(r.results...))
	}
	fmt.Fprintf(b, " %s | %d |\n", span(median(values(results, handOver))), faulty)
}

// handOver is for how many microseconds a contended name is unused between two holders, on average.
func handOver(r load.Result) float64 { return 1e6/r.CyclesPerS - float64(r.HoldUs) }

func isUsualLock(peer string) bool { return peer != ours && !peers.IsBaseline(peer) }

// storesBeside compares our rate with the rate of each chosen peer. heading is the title of the peers' column.
func storesBeside(list []section, heading string, chosen func(peer string) bool) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| store | load | %s | its locks/s | ours ÷ its rate |\n|---|---|---|---:|---:|\n", heading)
	for _, s := range list {
		for _, r := range s.rows {
			for i, c := range r.runs {
				if chosen(c.Peer) {
					fmt.Fprintf(&b, "| %s | %s | %s | %.0f | %s |\n",
						s.title, r.name, c.Peer, median(values(r.results[i], cycles)), ratioText(r.of(ours), r.results[i], cycles))
				}
			}
		}
	}
	return b.String()
}

// storesListing says how long each store takes to list many names.
func storesListing(list []section) string {
	var b strings.Builder
	fmt.Fprintf(&b, "A new client lists %d locks at a round trip of %v, while another client renews them.\n\n", listedNames, listedRoundTrip)
	b.WriteString("| store | time |\n|---|---:|\n")
	for _, s := range list {
		if len(s.listed) > 0 {
			fmt.Fprintf(&b, "| %s | %s |\n", s.title, span(s.listingMicros()))
		}
	}
	return b.String()
}

// listingMicros returns the median time of the section's listings.
func (s section) listingMicros() float64 {
	var us []float64
	for _, d := range s.listed {
		us = append(us, float64(d/time.Microsecond))
	}
	return median(us)
}
