package table

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/stores"
)

// WriteSemaphores measures semaphores on each store, and rewrites their parts of the page.
func WriteSemaphores(ctx context.Context, c Config) error {
	return c.writeEachStore(ctx, semaphoreSetups(), storeSetup.semaphoreSection, semaphoreParts)
}

func semaphoreSetups() []storeSetup {
	return slices.Insert(singleServers(), 1, storeSetup{title: "three Redis", store: stores.Redis, servers: 3})
}

// semaphoreSection has all loads for one Redis, where the sorted set works too, and one load for any other setup.
func (s storeSetup) semaphoreSection(nodes []string, d time.Duration) section {
	if s.store == stores.Redis && s.servers == 1 {
		return section{title: s.title, rows: semaphoreRows(d)}
	}
	c := tenSlots(150, 3)
	c.Store, c.N, c.Nodes = s.store, s.servers, nodes
	return section{title: s.title, rows: []row{on(d, "10 slots, 150 a second", c, ours)}}
}

func semaphoreRows(d time.Duration) []row {
	overload := arrivals(1000, 3)
	overload.Slots = 10
	// A slot is also busy during the round trips, so this rate is the same share of the capacity as 200 nearby.
	far := tenSlots(90, 3)
	far.Latency = rtt
	full := arrivals(200, 1)
	full.Workload, full.Slots, full.Settle = load.Refusals, 50, d/8
	free := load.Config{Workload: load.Hot, Slots: 8, Taken: 6}
	return []row{
		on(d, "10 slots, 200 a second", tenSlots(200, 3), ours, sortedSet),
		on(d, "10 slots, 200 a second, 30 Lockers", tenSlots(200, 30), ours, sortedSet),
		on(d, "100 slots, 600 a second", hundredSlots(3), ours, sortedSet),
		on(d, "100 slots, 600 a second, 30 Lockers", hundredSlots(30), ours),
		on(d, "10 slots, 1000 a second", overload, ours, sortedSet),
		on(d, "10 slots, 90 a second, 20 ms away", far, ours, sortedSet),
		fanOut(d, tenSlots(0, 3)),
		fanOut(d, hundredSlots(3)),
		besideOneLock(d/10, "a slot of 8, of which 6 are taken", free, sortedSet),
		on(d/2, "50 slots, 200 tries a second", full, ours, sortedSet),
	}
}

// tenSlots is a load below the capacity, which needs less time to settle than an overload.
func tenSlots(rate float64, lockers int) load.Config {
	c := arrivals(rate, lockers)
	c.Slots, c.Settle = 10, time.Second
	return c
}

func hundredSlots(lockers int) load.Config {
	c := arrivals(600, lockers)
	c.Slots, c.Hold = 100, 100*time.Millisecond
	c.Deadlines, c.Settle = []time.Duration{time.Second}, 2*time.Second
	return c
}

// fanOut is a row with the slots and the work of c, whose callers all start at once.
func fanOut(d time.Duration, c load.Config) row {
	c.Workload, c.Rate, c.Deadlines = load.FanOut, 0, []time.Duration{30 * time.Second}
	return on(d, fmt.Sprintf("%d slots, %d callers", c.Slots, load.CallersPerSlot*c.Slots), c, ours, sortedSet)
}

func semaphoreParts(m machine, c Config, list []section) []part {
	return []part{
		{name: "semaphores arrivals", text: runTable(list, load.Arrivals,
			finishedColumn, servedColumn, usedColumn, p50Column, p99Column, p50RatioColumn, commandsColumn)},
		{name: "semaphores fan-out", text: runTable(list, load.FanOut, finishedColumn, servedColumn, usedColumn, commandsColumn)},
		{name: "semaphores free", text: runTable(list, load.Hot, p50Column, p50RatioColumn)},
		{name: "semaphores full", text: runTable(list, load.Refusals, refusedColumn, p50Column, p99Column, commandsColumn)},
		{name: "semaphores machine", text: m.table(c.runs())},
	}
}
