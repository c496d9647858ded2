//go:build linux

package compat

import (
	"path/filepath"
	"testing"

	"example.com/redlock/test/internal/fixture"
)

// release is a released commit, with the folder of its name in testdata.
type release struct {
	name string
	// stores are those that the release supports.
	stores []store
	// scriptArgs returns what its cli.sh takes after the command.
	scriptArgs func(*testing.T, servers) []string
	// recipes is true if it has slots, periods, lead and monitor.
	recipes bool
	// schedules is true if it has --schedule.
	schedules bool
	// history is true if its reconfigurations leave a history on Redis nodes.
	history bool
	// reclaims is true if its holders reclaim their leases after a restart, with best effort.
	reclaims bool
	// findsDeadlocks is true if it detects that all holders of a semaphore wait for a second slot.
	findsDeadlocks bool
	// recordsNeeds is true if it records what best-effort clients need, and writes the Redis key adopted. Its folder
	// then has stored/modes.sh.
	recordsNeeds bool
	// marksSelfStored is true if only its init binds best-effort clients. Their needs are then in the key needs
	// instead of besteffort.
	marksSelfStored bool
	// recordsMember is true if it stores which member of a Cluster has a hash slot, in the key term.
	recordsMember bool
	// contends is true if it has the API that testdata/contender uses.
	contends bool
	// monitorRecovers is true if its monitor ends the quarantine after a restart.
	monitorRecovers bool
	// mysqlGate is true if its sqlgate supports MySQL and MariaDB. Its folder then has the program gate.
	mysqlGate bool
	// revision is that of its PostgreSQL schema.
	revision int
}

// releases are those whose clients may run beside today's. The earlier one is in protocol1_test.go.
var releases = []release{
	{
		name:       "62b49af",
		stores:     []store{redis, postgres, etcd, zooKeeper},
		scriptArgs: storeAndTLSArgs,
	},
	{
		name:       "e1fbaa2",
		stores:     []store{redis, postgres, etcd, zooKeeper, cluster, sentinel, bestEffort},
		scriptArgs: freePortArgs,
		recipes:    true,
		revision:   1,
	},
	{
		name:           "fcf2b8a",
		stores:         []store{redis, postgres, etcd, zooKeeper, cluster, sentinel, bestEffort},
		scriptArgs:     optionalTLSArgs,
		recipes:        true,
		schedules:      true,
		history:        true,
		reclaims:       true,
		findsDeadlocks: true,
		revision:       2,
	},
	{
		name:            "cac064ac",
		stores:          []store{redis, postgres, etcd, zooKeeper, cluster, sentinel, bestEffort},
		scriptArgs:      urlArgs,
		recipes:         true,
		schedules:       true,
		history:         true,
		reclaims:        true,
		findsDeadlocks:  true,
		recordsNeeds:    true,
		contends:        true,
		monitorRecovers: true,
		mysqlGate:       true,
		revision:        2,
	},
	{
		name:            "713a95c8",
		stores:          []store{redis, postgres, etcd, zooKeeper, cluster, sentinel, bestEffort},
		scriptArgs:      urlArgs,
		recipes:         true,
		schedules:       true,
		history:         true,
		reclaims:        true,
		findsDeadlocks:  true,
		recordsNeeds:    true,
		marksSelfStored: true,
		recordsMember:   true,
		contends:        true,
		monitorRecovers: true,
		mysqlGate:       true,
		revision:        2,
	},
}

func (r release) path(elem ...string) string {
	return filepath.Join("testdata", r.name, filepath.Join(elem...))
}

// forEachRelease runs test as parallel subtests of t, which becomes parallel too.
func forEachRelease(t *testing.T, test func(*testing.T, release)) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// TestReleases tries what the users of each release have on each store: their data, a program, a
// script, and clients that they have not replaced yet. The parts share servers, which are costly to start.
func TestReleases(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r release) {
		for _, st := range r.stores {
			t.Run(st.name, func(t *testing.T) {
				t.Parallel()
				folder := r.path("stored", st.name)
				s := st.restore(t, folder)
				t.Run("stored", func(t *testing.T) { opensStored(t, r, s, folder) })
				if s.nodes != nil { // the restored nodes wait for the disk at each write
					s = independent(fixture.StartRedis(t, 3))
				}
				t.Run("program", func(t *testing.T) { runProgram(t, r.program(t).With(s.env...), newNamespace(), s.url) })
				t.Run("script", func(t *testing.T) {
					runScript(t, r.path("cli.sh"), s.settings(newNamespace()), today(t), r.scriptArgs(t, s)...)
				})
				t.Run("beside", func(t *testing.T) { runsBeside(t, r, s) })
			})
		}
	})
}
