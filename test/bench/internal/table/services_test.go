package table

import (
	"testing"
	"time"

	"example.com/redlock/test/bench/internal/load"
)

func serviceSections() []section {
	return append([]section{arrivalSection(ServiceRun)}, loopSections(ServiceRun)...)
}

func overloadSections() (list []section) {
	for _, s := range singleServers() {
		list = append(list, s.overloadSection(nil, ServiceRun))
	}
	return list
}

func TestTheServicesCanBeRunInTheirTime(t *testing.T) {
	wantFiveRoundsWithin(t, 9*time.Minute, serviceSections())
	wantFiveRoundsWithin(t, 7*time.Minute, overloadSections())
	wantFiveRoundsWithin(t, 90*time.Second, []section{newCapacityRows(Run).section()})
}

func TestServicesAreShownBesideRedsync(t *testing.T) {
	list := serviceSections()
	fill(list, func(c load.Config, r *load.Result) {
		r.Serving = &load.Serving{ArrivedPerS: c.Rate, CapacityPerS: 125, Share: 0.8}
		if c.Peer == redsync && (c.Procs == 30 || c.Procs == 16 && c.Latency > 0) {
			r.CyclesPerS, r.LockP99Us, r.Overlaps = 200, 2000, 1
		}
	})
	page := joinParts(servicesParts(machine{}, Config{}, list[0], list[1:]))
	wantAll(t, page,
		"| 200 a second, 30 Lockers | 200 | 125 | 100 | 100 µs | **0.80** (0.80–0.80) | 1 | 200 | 2.0 ms | **0.50** (0.50–0.50) |\n",
		"| one, 2 ms away | one name, 16 callers in 16 processes | 100 | 100 µs | 200 | 2.0 ms | **0.50** (0.50–0.50) |\n",
		"\n\n* Arrivals, 200 a second, 30 Lockers: 0.50 times the rate of redsync.\n"+
			"* Callers in a loop, 2 ms away, 16 × 1: 0.50 times the rate of redsync.\n\n",
	)
	wantEvenTables(t, page)
}

func TestOverloadsAreShownForEachStore(t *testing.T) {
	list := overloadSections()
	fill(list, func(c load.Config, r *load.Result) {
		r.Serving = &load.Serving{ArrivedPerS: c.Rate, CapacityPerS: 125, Share: 8 / float64(c.Procs)}
	})
	page := joinParts(overloadParts(machine{}, Config{}, list))
	wantAll(t, page,
		"| one Redis | 10 Lockers, a long run | 200 | 125 | 100 | 100 µs | **0.80** (0.80–0.80) | 0 |\n",
		"| PostgreSQL | as above |", "| etcd, one member | as above |", "| ZooKeeper, one member | as above |",
	)
	wantEvenTables(t, page)
}

func TestTheCostsOfTheServerAreShown(t *testing.T) {
	rows := newCapacityRows(Run)
	fill([]section{rows.section()}, func(c load.Config, r *load.Result) {
		r.Server = load.ServerCost{MicrosPerCycle: float64(c.Procs), MicrosPerRenewal: 7.5, BytesPerLease: 268.4, KeysLeft: 5}
	})
	page := joinParts(capacityParts(machine{}, Config{}, rows))
	wantAll(t, page, "caller each | **16 µs** | 16–16 |", "128 callers in one process | **1 µs** |", "**7.5 µs**", "**268 bytes**", "**5**")
	wantEvenTables(t, page)
}
