package table

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

// ServiceRun is the length of most runs of WriteServices, WriteOverloads and WriteSemaphores, after any time to settle.
const ServiceRun = 2 * time.Second

// nearby is the round trip from a service to its store.
const nearby = 2 * time.Millisecond

// arrivals is the usual load of a service with one busy lock: 20 ms of work and a deadline of 500 ms.
func arrivals(rate float64, lockers int) load.Config {
	return load.Config{
		Workload: load.Arrivals, N: 1, C: 1, Procs: lockers, Latency: nearby,
		Rate: rate, Hold: 20 * time.Millisecond, Deadlines: []time.Duration{500 * time.Millisecond},
	}
}

// arrivalSection has requests at several rates and over several numbers of Lockers, beside redsync.
func arrivalSection(d time.Duration) section {
	local := arrivals(200, 3)
	local.Latency = 0
	s := section{title: "Arrivals"}
	for _, c := range []load.Config{
		arrivals(25, 3), arrivals(80, 3), arrivals(200, 3), arrivals(1000, 3), arrivals(200, 10), arrivals(200, 30), local,
	} {
		name := fmt.Sprintf("%.0f a second, %d Lockers", c.Rate, c.Procs)
		if c.Latency == 0 {
			name += ", no added round trip"
		}
		s.rows = append(s.rows, on(d, name, c, ours, redsync))
	}
	return s
}

// loopSections have callers in a loop on one lock, with and without a round trip, beside redsync.
func loopSections(d time.Duration) []section {
	loop := func(d time.Duration, lockers, callers int, roundTrip time.Duration) row {
		c := hot(lockers, callers)
		c.N = 1
		c.Latency = roundTrip
		return on(d, fmt.Sprintf("%d × %d", lockers, callers), c, ours, redsync)
	}
	return []section{
		{
			title: "Callers in a loop, 2 ms away", servers: "one, 2 ms away",
			// At 4 × 8 redsync's waits are longest, and those that the end of a run cuts off do not count.
			rows: []row{loop(d, 16, 1, nearby), loop(2*d, 4, 8, nearby), loop(d, 1, 32, nearby)},
		},
		{
			title: "Callers in a loop", servers: "one",
			rows: []row{loop(d, 16, 1, 0), loop(d, 4, 8, 0), loop(d, 1, 32, 0)},
		},
	}
}

// WriteServices measures one busy lock on one Redis beside redsync, and rewrites its parts of the page.
func WriteServices(ctx context.Context, c Config) error {
	arriving, loops := arrivalSection(c.Duration), loopSections(c.Duration)
	return c.write(ctx, append([]section{arriving}, loops...), func(m machine) []part {
		return servicesParts(m, c, arriving, loops)
	})
}

func servicesParts(m machine, c Config, arriving section, loops []section) []part {
	return []part{
		{name: "services arrivals", text: arrivalsBesideRedsync(arriving)},
		{name: "services loops", text: redisSummary(loops)},
		{name: "services slower", text: slowerList(append([]section{arriving}, loops...))},
		{name: "services machine", text: m.table(c.runs())},
	}
}

const (
	servedHeader = "arrived/s | capacity | finished/s | wait p99 | share | errors and overlaps"
	servedRule   = "---:|---:|---:|---:|---:|---:|"
)

func arrived(r load.Result) float64  { return r.ArrivedPerS }
func capacity(r load.Result) float64 { return r.CapacityPerS }
func share(r load.Result) float64    { return r.Share }

// served returns the cells of servedHeader for a row of arrivals.
func (r row) served() string {
	our := r.of(ours)
	return fmt.Sprintf("%s | %s | %s | %s | %d", count(median(values(our, arrived))), count(median(values(our, capacity))),
		rateAndP99(our), spread(values(our, share)), faults(slices.Concat(r.results...)))
}

func arrivalsBesideRedsync(s section) string {
	var b strings.Builder
	b.WriteString("| requests | " + servedHeader + " | redsync: finished/s | wait p99 | ours ÷ its rate |\n|---|" + servedRule + "---:|---:|---:|\n")
	for _, r := range s.rows {
		our, its := r.of(ours), r.of(redsync)
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", r.name, r.served(), rateAndP99(its), ratioText(our, its, cycles))
	}
	return b.String()
}
