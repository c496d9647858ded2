package table

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"example.com/redlock/bench/internal/load"
)

// The marks around the section of a page that WriteStores owns.
const (
	beginMark = "<!-- begin: written by `make bench`; do not edit -->\n"
	endMark   = "<!-- end: written by `make bench` -->\n"
)

// aroundSection returns the text of a page before and after the marks.
func aroundSection(path string) (before, after string, err error) {
	page, err := os.ReadFile(path)
	if err != nil {
		return "", "", err
	}
	before, rest, _ := strings.Cut(string(page), beginMark)
	_, after, found := strings.Cut(rest, endMark)
	if !found {
		return "", "", fmt.Errorf("%s has no section between %q and %q", path, beginMark, endMark)
	}
	return before, after, nil
}

func rewriteSection(path, text string) error {
	before, after, err := aroundSection(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, []byte(before+beginMark+text+endMark+after), 0o644)
}

const storesHeader = `
| store | 1 caller: locks/s | p99 | 16 callers: locks/s | p99 | one name: locks/s | p99 | hand-over | errors and overlaps |
|---|---:|---:|---:|---:|---:|---:|---:|---:|
`

// storesText is the marked section of docs/choosing.md.
func storesText(m machine, rounds int, d time.Duration, list []section) string {
	var b strings.Builder
	b.WriteString(storesHeader)
	for _, s := range list {
		s.writeStore(&b)
	}
	b.WriteString(storesColumns + storesPeers)
	writeTargets(&b, list)
	writeLists(&b, list)
	b.WriteString(storesMethod)
	m.write(&b, m.server, rounds, d)
	return b.String() + "\n"
}

// writeStore adds the line of one store. Its last row is the contended one.
func (s section) writeStore(b *strings.Builder) {
	fmt.Fprintf(b, "| %s |", s.title)
	var results []load.Result
	var faults int64
	for _, r := range s.rows {
		results = r.of(ours, 0)
		fmt.Fprintf(b, " %s | %s |", count(median(values(results, cycles))), span(median(values(results, lockP99))))
		for _, result := range slices.Concat(r.results...) {
			faults += result.Errors + result.Overlaps
		}
	}
	fmt.Fprintf(b, " %s | %d |\n", span(median(values(results, handOver))), faults)
}

// writeLists adds how long each store takes to list many names.
func writeLists(b *strings.Builder, list []section) {
	fmt.Fprintf(b, "\n### Listing\n\nA new client lists %d names at a round trip of %v, while another renews them. The target is less than %v.\n\n",
		listedNames, listedRoundTrip, listedWithin)
	b.WriteString("| store | time | |\n|---|---:|---|\n")
	for _, s := range list {
		var us []float64
		for _, d := range s.listed {
			us = append(us, float64(d.Microseconds()))
		}
		verdict := "met"
		if median(us) >= float64(listedWithin.Microseconds()) {
			verdict = "**missed**"
		}
		if len(us) > 0 {
			fmt.Fprintf(b, "| %s | %s | %s |\n", s.title, span(median(us)), verdict)
		}
	}
}

// handOver is for how many microseconds a contended name is unused between two holders, on average.
func handOver(r load.Result) float64 { return 1e6/r.CyclesPerS - float64(r.HoldUs) }

const storesColumns = `
The 1 or 16 callers lock and unlock names of their own. Under "one name", 8 callers in two processes wait for the same name and
hold it for 1 ms. The p99 is that of taking the lock, waiting included. Hand-over is the mean time from one holder to the next,
less that 1 ms. Errors and overlaps are those of all runs, also of the locks below.
`

const storesPeers = `
### Beside each store's usual lock

* **sql** calls our schema's functions to take and release through pgx, by hand and without batches. Like ours, its statements are not prepared.
  It cannot wait for a holder.
* **etcd** is the Mutex of clientv3/concurrency, with a session for each caller that is reused.
* **zookeeper** is the Lock of go-zookeeper/zk, with a session for each process. It has no tokens.

None of them watches whether its lock is taken away.
`

const storesMethod = `
### Method and machine

Only one store's servers run at a time. PostgreSQL, etcd and ZooKeeper sync their logs to disk, and Redis writes nothing.
Those three are warmed up under load first, ZooKeeper's JVMs for longest. In each round our lock and the other run one after
the other, and take turns to go first. A ratio is the median of the rounds, with the least and the greatest in brackets.
Clients and servers share the processors and one disk, and there is no network between them: expect other figures on your machines.

`
