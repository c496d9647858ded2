//go:build linux

package partition

import (
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// The master is cut off together with its holder and with the sentinel that the holder's URL leads
// to first. The cut comes right after the holder's first lock.
//
// Faults: F133.
func TestOneNameForAllSentinelsAdmitsOneHolder(t *testing.T) {
	t.Parallel()
	t.Run("the name has all addresses", func(t *testing.T) { testOneName(t, 3) })
	t.Run("the name has one address", func(t *testing.T) { testOneName(t, 1) })
}

func testOneName(t *testing.T, addresses int) {
	const name = "sentinel.test"
	s := newSite(t, setup.StartSentinelOnHosts, redisserver.SentinelOptions{})
	master, sentinels := s.Sentinel.Servers()[0], s.Sentinel.Sentinels()
	first, second, third := sentinels[0].Host(), sentinels[1].Host(), sentinels[2].Host()
	_, port, _ := net.SplitHostPort(sentinels[0].Addr())
	with := withMaxTTL(3*time.Second, "redis+sentinel://"+name+":"+port+"/"+redisserver.MasterName)
	s.declare(withMaxTTL(with.MaxTTL, s.URLs...))
	s.must(s.Sentinel.Whole(s.ctx))
	a := s.clientOn(s.newHost().Resolving(name, hosts{first, second, third}[:addresses]...), "A", with)
	b := s.clientOn(s.newHost().Resolving(name, hosts{third, second, first}[:addresses]...), "B", with)
	held := s.acquire(a, job)

	heal := s.isolate(master.Host(), first, a.Host())
	_, err := s.Sentinel.Successor(s.ctx, master)
	s.must(err)
	next := s.acquire(b, job)
	s.wantEnded(held)
	// The newcomer has never seen the other sentinels.
	for _, c := range []*stage.Client{a, s.clientOn(a.Host(), "a newcomer", with)} {
		if s.try(c, "other", 2*time.Second) != nil {
			t.Fatalf("%s gets locks from the old master", c.Name)
		}
	}

	s.must(heal())
	_ = next.Release() // otherwise it expires
	s.acquire(a, job)
}

// After Redis's own FAILOVER command the sentinels name a replica, until they take it for dead.
//
// Faults: F134.
func TestAWaiterOutlastsSentinelsThatNameAReplica(t *testing.T) {
	s := newSite(t, setup.StartSentinelOnHosts, redisserver.SentinelOptions{})
	master := s.Sentinel.Servers()[0]
	with := withMaxTTL(3*time.Second, s.URLs...)
	s.declare(with)
	held := s.acquire(s.client("A", with), job)
	waiter := s.open(with)

	s.do(master, "FAILOVER")
	s.await("the master is a replica", func() bool { return strings.Contains(s.do(master, "INFO", "replication"), "role:slave") })
	_, err := waiter.Acquire(s.ctx, job, nil)
	s.must(err)
	s.wantEnded(held)
}
