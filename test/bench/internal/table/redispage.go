package table

import (
	"fmt"
	"slices"
	"strings"

	"example.com/redlock/test/bench/internal/load"
)

// redisParts returns the parts of the page that Write owns.
func redisParts(m machine, c Config, list []section) []part {
	return []part{
		{name: "redis summary", text: redisSummary(list)},
		{name: "redis slower", text: slowerList(list)},
		{name: "redis tables", text: redisTables(list)},
		{name: "redis machine", text: m.table(c.runs())},
	}
}

// redisSummary has a line for each load under which redsync ran beside this project.
func redisSummary(list []section) string {
	var b strings.Builder
	b.WriteString("| servers | load | redlock: cycles/s | lock p99 | redsync: cycles/s | lock p99 | ours ÷ its rate |\n" +
		"|---|---|---:|---:|---:|---:|---:|\n")
	for _, s := range list {
		if s.about != peersBeside {
			continue
		}
		for _, r := range s.rows {
			our, its := r.of(ours), r.of(redsync)
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %s |\n",
				s.servers, loadName(r.runs[0]), rateAndP99(our), rateAndP99(its), ratioText(our, its, cycles))
		}
	}
	return b.String()
}

// loadName describes a load without the help of its section's title.
func loadName(c load.Config) string {
	names := "own names"
	if c.Workload == load.Hot {
		names = "one name"
	}
	switch {
	case c.Work > 0:
		return fmt.Sprintf("%s, %d callers that work for %d ms between locks", names, c.C*c.Procs, c.Work.Milliseconds())
	case c.Procs > 1:
		return fmt.Sprintf("%s, %d callers in %d processes", names, c.C*c.Procs, c.Procs)
	case c.C > 1:
		return fmt.Sprintf("%s, %d callers", names, c.C)
	}
	return names + ", 1 caller"
}

// rateAndP99 returns two cells of a table: the median rate, and the median p99 of taking the lock.
func rateAndP99(results []load.Result) string {
	return count(median(values(results, cycles))) + " | " + span(median(values(results, lockP99)))
}

// redisTables has all figures of all sections.
func redisTables(list []section) string {
	var b strings.Builder
	for _, s := range list {
		fmt.Fprintf(&b, "\n### %s\n\n%s\n", s.title, s.text)
		if s.about == heldLeases {
			b.WriteString("\n| leases | share of a core | memory in MB | lost |\n|---:|---:|---:|---:|\n")
		}
		for _, r := range s.rows {
			switch s.about {
			case peersBeside:
				r.write(&b)
			case frozenNodes:
				r.writeFrozen(&b)
			case growingCrowds:
				r.writeCrowds(&b)
			case heldLeases:
				r.writeHeld(&b)
			case firstLocks:
				r.writeFirst(&b)
			case watchedEviction:
				r.writePolicies(&b)
			}
		}
	}
	return b.String()
}

const header = "| lock | cycles/s | lock p50 | p99 | max | unlock p50 | p99 | fewest–most | errors | overlaps |"

// write adds the table of a row that compares us with peers.
func (r row) write(b *strings.Builder) {
	fmt.Fprintf(b, "\n**%s**\n\n%s ours ÷ its rate | its p99 ÷ ours |\n|---|%s\n", r.name, header, strings.Repeat("---:|", 11))
	our := r.ours()
	for i, c := range r.runs {
		rate, p99 := "", ""
		if our >= 0 && our != i {
			rate = ratioText(r.results[our], r.results[i], cycles)
			p99 = ratioText(r.results[i], r.results[our], lockP99)
		}
		fmt.Fprintf(b, "%s %s | %s |\n", line(c.Peer, r.results[i]), rate, p99)
	}
}

// writeFrozen adds the table of a row in which each lock is compared with itself: the
// runs with frozen nodes follow the one without.
func (r row) writeFrozen(b *strings.Builder) {
	fmt.Fprintf(b, "\n**%s**\n\n%s rate ratio | lock p99 ratio | unlock p99 ratio |\n|---|%s\n", r.name, header, strings.Repeat("---:|", 12))
	var alive []load.Result
	for i, c := range r.runs {
		rate, lock, unlock := "", "", ""
		if c.Freeze == 0 {
			alive = r.results[i]
		} else {
			rate = ratioText(r.results[i], alive, cycles)
			lock = ratioText(r.results[i], alive, lockP99)
			unlock = ratioText(r.results[i], alive, unlockP99)
		}
		fmt.Fprintf(b, "%s %s | %s | %s |\n", line(fmt.Sprintf("%s, %d frozen", c.Peer, c.Freeze), r.results[i]), rate, lock, unlock)
	}
}

// writeCrowds adds the table of a row whose runs have more and more callers.
func (r row) writeCrowds(b *strings.Builder) {
	fmt.Fprintf(b, "\n%s requests per lock and node |\n|---|%s\n", header, strings.Repeat("---:|", 10))
	for i, c := range r.runs {
		requests := median(values(r.results[i], func(r load.Result) float64 { return r.Server.RequestsPerCycle }))
		fmt.Fprintf(b, "%s %.1f |\n", line(fmt.Sprintf("%s, %d callers", c.Peer, c.C*c.Procs), r.results[i]), requests)
	}
}

// writeHeld adds the line of a row in which leases are held.
func (r row) writeHeld(b *strings.Builder) {
	results, lost := r.of(ours), int64(0)
	for _, result := range results {
		lost += result.Lost
	}
	fmt.Fprintf(b, "| %s | %.2f | %.0f | %d |\n", r.name, median(values(results, cores)), median(values(results, memory)), lost)
}

// line is the part of a table's line that all tables have.
func line(name string, results []load.Result) string {
	field := func(of func(load.Result) float64) float64 { return median(values(results, of)) }
	sum := func(of func(load.Result) int64) (n int64) {
		for _, r := range results {
			n += of(r)
		}
		return n
	}
	return fmt.Sprintf("| %s | %s | %s | %s | %s | %s | %s | %.0f–%.0f | %d | %d |", name,
		count(field(cycles)), span(field(lockP50)), span(field(lockP99)),
		span(field(func(r load.Result) float64 { return r.LockMaxUs })),
		span(field(func(r load.Result) float64 { return r.UnlockP50Us })), span(field(unlockP99)),
		field(func(r load.Result) float64 { return float64(r.WorkerMin) }),
		field(func(r load.Result) float64 { return float64(r.WorkerMax) }),
		sum(func(r load.Result) int64 { return r.Errors }), sum(func(r load.Result) int64 { return r.Overlaps }))
}

// ours returns the index of this project's run, or -1.
func (r row) ours() int {
	return slices.IndexFunc(r.runs, func(c load.Config) bool { return c.Peer == ours })
}
