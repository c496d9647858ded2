package table

import (
	"context"
	"errors"
	"slices"
	"time"
)

// singleServers returns a setup with one server for each store.
func singleServers() []storeSetup {
	return slices.DeleteFunc(slices.Clone(setups), func(s storeSetup) bool { return s.servers > 1 })
}

// storeLoads returns the loads for a setup whose servers are at nodes, for runs of length d.
type storeLoads func(s storeSetup, nodes []string, d time.Duration) section

// writeEachStore runs all rounds on one setup after the other, and rewrites the parts that show them.
func (c Config) writeEachStore(ctx context.Context, chosen []storeSetup, loads storeLoads, parts func(machine, Config, []section) []part) error {
	if err := checkPage(c.Path, parts(machine{}, c, nil)); err != nil { // before minutes are spent
		return err
	}
	m, err := thisMachine(ctx)
	if err != nil {
		return err
	}
	var list []section
	for _, s := range chosen {
		servers, err := s.start(ctx, &m, StoreRun, c.Progress)
		if err != nil {
			return err
		}
		measured := loads(s, servers.URLs, c.Duration)
		err = runRounds(ctx, []section{measured}, c.Rounds, c.Progress)
		if err := errors.Join(err, servers.Stop()); err != nil {
			return err
		}
		list = append(list, measured)
	}
	m.loadAfter = loadAverage()
	return rewritePage(c.Path, parts(m, c, list))
}
