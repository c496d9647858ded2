package table

import (
	"context"
	"fmt"
	"strings"
	"time"

	"example.com/redlock/test/bench/internal/load"
	"example.com/redlock/test/bench/internal/stores"
)

// overloadSection has the overloads of one store. On Redis each differs in one way from the load that
// WriteServices measures.
func (s storeSetup) overloadSection(nodes []string, d time.Duration) section {
	usual := arrivals(200, 3)
	usual.Store = s.store
	usual.Nodes = nodes
	varied := func(d time.Duration, name string, change func(*load.Config)) row {
		c := usual
		change(&c)
		return on(d, name, c, ours)
	}
	if s.store != stores.Redis {
		return section{title: s.title, rows: []row{on(d, "as above", usual, ours)}}
	}
	mixed := []time.Duration{100 * time.Millisecond, 500 * time.Millisecond, time.Second}
	return section{title: s.title, rows: []row{
		varied(16*d, "10 Lockers, a long run", func(c *load.Config) { c.Procs = 10 }),
		varied(d, "5 ms of work", func(c *load.Config) { c.Hold = 5 * time.Millisecond }),
		// So few of these requests finish that a shorter run would count them too coarsely.
		varied(2*d, "100 ms of work", func(c *load.Config) { c.Hold = 100 * time.Millisecond }),
		varied(d, "deadlines of 100 ms, 500 ms and 1 s", func(c *load.Config) { c.Deadlines = mixed }),
	}}
}

// WriteOverloads overloads a lock on one server of each store, and rewrites its parts of the page.
func WriteOverloads(ctx context.Context, c Config) error {
	return c.writeEachStore(ctx, singleServers(), storeSetup.overloadSection, overloadParts)
}

func overloadParts(m machine, c Config, list []section) []part {
	var b strings.Builder
	b.WriteString("| store | load | " + servedHeader + " |\n|---|---|" + servedRule + "\n")
	for _, s := range list {
		for _, r := range s.rows {
			fmt.Fprintf(&b, "| %s | %s | %s |\n", s.title, r.name, r.served())
		}
	}
	return []part{
		{name: "overloads", text: b.String()},
		{name: "overloads machine", text: m.table(c.runs())},
	}
}
