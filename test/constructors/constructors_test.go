//go:build linux

// Package constructors puts every way of creating a Locker through the same scenario, with a login and with
// the loggers that an application has by default. To cover a new constructor, add it to the table of sites.
//
// The files *_ways_test.go try each way to secure a connection and log in, against a server that demands it.
package constructors

import (
	"context"
	"log"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/stage"
)

const (
	// healthyTTL is as short as a busy machine allows.
	healthyTTL = 6 * time.Second
	// frozenTTL is the default, and outlasts an election.
	frozenTTL = 10 * time.Second
	// generous is a NodeTimeout that a busy machine keeps. A missed timeout is rightly logged.
	generous = 5 * time.Second
)

// site is a store, and the constructors whose applications use it side by side. The store counts their logins
// together, so select one constructor with -run to find a culprit.
type site struct {
	start        func(*testing.T) store
	constructors constructors
}

// constructors has what each application does to reach the store.
type constructors map[string]func(context.Context, address) (connection, error)

var sites = map[string]site{
	"one Redis": {startRedis(1), constructors{
		"redlock.Open": redisOpen, "goredis.New": goredisClients, "goredis.New with a wrapper": goredisWrapper,
	}},
	"three Redis": {startRedis(3), constructors{"redlock.Open": redisOpen, "goredis.New": goredisClients}},
	"Sentinel":    {startSentinel, constructors{"redlock.Open": redisOpen, "goredis.NewFailover": goredisNewFailover}},
	"Cluster":     {startCluster, constructors{"redlock.Open": redisOpen, "goredis.New": goredisClusterClient}},
	"etcd":        {startEtcd, constructors{"etcd.Open": etcdOpen, "etcd.New": etcdNew, "etcd.NewWithPrefix": etcdNewWithPrefix}},
	"ZooKeeper":   {startZooKeeper, constructors{"zookeeper.Open": zookeeperOpen}},

	// Each has a database of its own, because the occasional logins of five pools could add up to a steady stream.
	"PostgreSQL URL":       {startPostgres, constructors{"postgres.Open": postgresOpen}},
	"PostgreSQL pool":      {startPostgres, constructors{"postgres.New": postgresNew}},
	"PostgreSQL two pools": {startPostgres, constructors{"postgres.NewListening": postgresNewListening}},
	"PostgreSQL stdlib":    {startPostgres, constructors{"postgres.NewDB": postgresNewDB("pgx")}},
	"PostgreSQL pq":        {startPostgres, constructors{"postgres.NewDB": postgresNewDB("postgres")}},
}

func TestMain(m *testing.M) {
	if task := os.Getenv(taskVariable); task != "" {
		if err := runApplication(task); err != nil {
			log.Fatal(err)
		}
		return
	}
	fixture.Main(m, 3, stopPostgres)
}

func TestEveryConstructorIsAGoodGuest(t *testing.T) {
	testaid.Nightly(t, "it holds locks for several TTLs, and counts logins in that time")
	sideBySide(t, sites, nil, func(t *testing.T, name string, meet func()) {
		s := sites[name].start(t)
		t.Run("Authenticator", func(t *testing.T) { checkAuthenticators(t, name, s) })
		meet() // servers that are starting would starve the holders
		t.Run("healthy", func(t *testing.T) { holdWhileHealthy(t, name, s) })
		if s.victim != nil {
			t.Run("frozen", func(t *testing.T) { holdWhileFrozen(t, name, s) })
		}
	})
}

// holdWhileHealthy checks that applications keep their leases, need no logins for that, and log nothing.
func holdWhileHealthy(t *testing.T, site string, s store) {
	before := s.logins()
	sideBySide(t, sites[site].constructors, func() { watchLogins(t, s, before) }, func(t *testing.T, name string, meet func()) {
		app := startApplication(t, task{Site: site, Constructor: name, Address: s.address, TTL: healthyTTL, NodeTimeout: generous})
		meet()
		app.finish()
		if text := app.log(); text != "" {
			t.Errorf("the application has logged while all was well:\n%s", text)
		}
	})
}

// watchLogins takes three TTLs. Every lease is renewed within half a TTL, so logins that grow with renewals show in
// every half. A login now and then is legitimate: a pool may grow, and a Locker checks a connection that a busy
// machine has delayed.
func watchLogins(t *testing.T, s store, before int) {
	first := s.logins()
	if first == before {
		t.Error("the servers have not counted the first logins")
	}
	total, halves := first, make([]int, 6)
	for i := range halves {
		stage.Sleep(t.Context(), healthyTTL/2)
		halves[i] = s.logins() - total
		total += halves[i]
	}
	t.Logf("%d logins at the start, and then in each half of a TTL %v", first-before, halves)
	slices.Sort(halves)
	if halves[1] > 0 || total-first >= locks { // two quiet halves, because a pool's spare connection can hide one login
		t.Error("the logins grow with the renewals")
	}
}

// holdWhileFrozen checks that applications keep their leases and hand them over without one member. They may log that.
func holdWhileFrozen(t *testing.T, site string, s store) {
	freeze := func() {
		fixture.Must(t, s.victim().Freeze())
		stage.Sleep(t.Context(), frozenTTL) // no earlier renewal lasts that long
	}
	sideBySide(t, sites[site].constructors, freeze, func(t *testing.T, name string, meet func()) {
		app := startApplication(t, task{Site: site, Constructor: name, Address: s.address, TTL: frozenTTL})
		meet()
		app.finish()
	})
}

// sideBySide runs a subtest for each key of table, all at once. A subtest that calls meet waits until all others have
// called it or have ended, and then for meanwhile, which may be nil. With t.Parallel, a low -parallel would keep
// the subtests from meeting.
func sideBySide[V any](t *testing.T, table map[string]V, meanwhile func(), subtest func(t *testing.T, name string, meet func())) {
	var arriving, running sync.WaitGroup
	var anyWaits atomic.Bool
	proceed := make(chan struct{})
	defer running.Wait()
	defer close(proceed)
	for _, name := range slices.Sorted(maps.Keys(table)) {
		arriving.Add(1)
		running.Go(func() {
			arrive := sync.OnceFunc(arriving.Done)
			defer arrive() // the subtest may have failed, or not be selected
			t.Run(name, func(t *testing.T) {
				subtest(t, name, func() {
					anyWaits.Store(true)
					arrive()
					<-proceed
				})
			})
		})
	}
	arriving.Wait()
	if meanwhile != nil && anyWaits.Load() {
		meanwhile()
	}
}
