package table

import (
	"context"
	"errors"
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
		varied(d, "a semaphore of 4 slots", func(c *load.Config) { c.Slots = 4 }),
		varied(d, "a semaphore of 4 slots, 80 ms of work", func(c *load.Config) { c.Slots, c.Hold = 4, 80*time.Millisecond }),
		varied(16*d, "10 Lockers, a long run", func(c *load.Config) { c.Procs = 10 }),
		varied(d, "5 ms of work", func(c *load.Config) { c.Hold = 5 * time.Millisecond }),
		// So few of these requests finish that a shorter run would count them too coarsely.
		varied(2*d, "100 ms of work", func(c *load.Config) { c.Hold = 100 * time.Millisecond }),
		varied(d, "deadlines of 100 ms, 500 ms and 1 s", func(c *load.Config) { c.Deadlines = mixed }),
	}}
}

// measureOverloads starts the servers, runs all rounds on them, and stops them.
func (s storeSetup) measureOverloads(ctx context.Context, m *machine, c Config) (section, error) {
	servers, err := s.start(ctx, m, StoreRun, c.Progress)
	if err != nil {
		return section{}, err
	}
	measured := s.overloadSection(servers.URLs, c.Duration)
	err = runRounds(ctx, []section{measured}, c.Rounds, c.Progress)
	return measured, errors.Join(err, servers.Stop())
}

// WriteOverloads overloads a lock on one server of each store, and rewrites its parts of the page.
func WriteOverloads(ctx context.Context, c Config) error {
	if err := checkPage(c.Path, overloadParts(machine{}, c, nil)); err != nil { // before minutes are spent
		return err
	}
	m, err := thisMachine(ctx)
	if err != nil {
		return err
	}
	var list []section
	for _, s := range setups {
		if s.servers > 1 {
			continue
		}
		measured, err := s.measureOverloads(ctx, &m, c)
		if err != nil {
			return err
		}
		list = append(list, measured)
	}
	m.loadAfter = loadAverage()
	return rewritePage(c.Path, overloadParts(m, c, list))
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
