//go:build linux

package compat

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"example.com/redlock/test/internal/fixture"
)

// release is a released commit, with the folder of its name in testdata.
type release struct {
	name string
	// version decides which features the tests expect. testdata/README.md says what each version has added.
	version version
	// revision is that of its PostgreSQL schema.
	revision int
	// scriptArgs returns what its cli.sh takes after the command.
	scriptArgs func(*testing.T, servers) []string
}

// version is the N of version 0.N.
type version int

const (
	v01 version = iota + 1
	v02
	v03
	v04
	v05
	v06
	v07
	v08
	v09
	unreleased // today's code
)

// releases are those whose clients may run beside today's, oldest first. The earlier one is in protocol1_test.go.
var releases = []release{
	{name: "62b49af", version: v02, revision: 0, scriptArgs: storeAndTLSArgs},
	{name: "e1fbaa2", version: v03, revision: 1, scriptArgs: freePortArgs},
	{name: "fcf2b8a", version: v04, revision: 2, scriptArgs: optionalTLSArgs},
	{name: "cac064ac", version: v05, revision: 2, scriptArgs: urlArgs},
	{name: "713a95c8", version: v06, revision: 2, scriptArgs: urlArgs},
	{name: "46203c6e", version: v07, revision: 3, scriptArgs: urlArgs},
	{name: "562a3e02", version: v08, revision: 3, scriptArgs: urlArgs},
	{name: "235041cc", version: v09, revision: 3, scriptArgs: urlArgs},
}

// releasesSince returns the release with version v and all later ones.
func releasesSince(v version) []release {
	return slices.DeleteFunc(slices.Clone(releases), func(r release) bool { return r.version < v })
}

var allClients = flag.Bool("all-clients", false, "run the clients of every release, and fail if its commit is missing")

// runsClients reports whether this run tries the release's clients beside today's. By default only the oldest
// compatible release and the newest do, so that a new release adds little to the time of CI.
func (r release) runsClients() bool {
	return *allClients || r.version == releases[0].version || r.isNewest()
}

func (r release) isNewest() bool { return r.version == releases[len(releases)-1].version }

// clientsSince is releasesSince for the tests that run released clients.
func clientsSince(v version) []release {
	return slices.DeleteFunc(releasesSince(v), func(r release) bool { return !r.runsClients() })
}

// stores returns the stores that the release supports.
func (r release) stores() []store {
	list := []store{redis, postgres, etcd, zooKeeper}
	if r.version >= v03 {
		list = append(list, cluster, sentinel, bestEffort)
	}
	return list
}

func (r release) path(elem ...string) string {
	return filepath.Join("testdata", r.name, filepath.Join(elem...))
}

// inherited is like path for a file that a release has only if it differs from the previous release's.
func (r release) inherited(elem ...string) string {
	for _, earlier := range slices.Backward(releases) {
		if _, err := os.Stat(earlier.path(elem...)); err == nil && earlier.version <= r.version {
			return earlier.path(elem...)
		}
	}
	return r.path(elem...)
}

// forEachRelease runs test as parallel subtests of t, which becomes parallel too.
func forEachRelease(t *testing.T, list []release, test func(*testing.T, release)) {
	t.Parallel()
	for _, r := range list {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// TestReleases tries what the users of each release have on each store: their data, a program, a
// script, and clients that they have not replaced yet. The parts share servers, which are costly to start.
func TestReleases(t *testing.T) {
	forEachRelease(t, releases, func(t *testing.T, r release) {
		for _, st := range r.stores() {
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
				if r.runsClients() {
					t.Run("beside", func(t *testing.T) { runsBeside(t, r, s) })
				}
			})
		}
	})
}
