package table

import (
	"testing"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/stores"
)

func semaphoreSections() (list []section) {
	for _, s := range semaphoreSetups() {
		list = append(list, s.semaphoreSection(nil, ServiceRun))
	}
	return list
}

func TestSemaphoresAndSetsCanBeRunInTheirTime(t *testing.T) {
	wantFiveRoundsWithin(t, 7*time.Minute, semaphoreSections())
	wantFiveRoundsWithin(t, 5*time.Minute, setSections(SetRun))
}

func TestSemaphoresAndSetsAreShownBesideTheirPeers(t *testing.T) {
	semaphores, sets := semaphoreSections(), setSections(SetRun)
	fill(append(semaphores, sets...), func(c load.Config, r *load.Result) {
		r.Serving = &load.Serving{CapacityPerS: 125, Served: 0.9}
		r.LockP50Us = float64(c.Batch)
		if c.Store != stores.Postgres {
			r.CommandsPerRequest = 7
		}
		if c.Peer != ours {
			r.CyclesPerS, r.LockP50Us, r.Overlaps = 50, 4, 1
		}
	})
	page := joinParts(append(semaphoreParts(machine{}, Config{}, semaphores), setParts(machine{}, Config{}, sets)...))
	const served = " | **0.90** (0.90–0.90) | "
	wantAll(t, page,
		"| 10 slots, 200 a second | sorted-set | 50.0"+served+"**0.40** (0.40–0.40) | 4 µs | 100 µs | **0.25** (0.25–0.25) | 7.0 | 1 |\n",
		"| PostgreSQL | 10 slots, 150 a second | redlock | 100"+served+"**0.80** (0.80–0.80) | 1 µs | 100 µs |  | – | 0 |\n",
		"| one free lock | redlock | 1 µs | **100.00** (100.00–100.00) | 0 |\n",
		"| transfers, 300 a second | redislock | 50.0"+served+"**2.00** (2.00–2.00) |",
		"| three Redis |", "| 100 slots, 2000 callers |", "| a slot of 8,", "| 50 slots,",
	)
	wantEvenTables(t, page)
}
