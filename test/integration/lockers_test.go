package integration

import (
	"fmt"
	"hash/crc32"
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
)

func lockerFor(lockers []*redlock.Locker, name string) *redlock.Locker {
	return lockers[crc32.ChecksumIEEE([]byte(name))%uint32(len(lockers))]
}

// slotsOnSixShards put two Lockers on different masters of a cluster with six even shards.
var slotsOnSixShards = []string{"?slots=1000,6500,12000", "?slots=4000,9500,15000"}

func TestNamesSpreadOverSeparateServers(t *testing.T) {
	t.Parallel()
	rs := start(t, 2)
	wantHalfOnEach(t, rs.URLs(), rs.Servers)

	// With another number of Lockers, a name that moves has two holders.
	mustAcquire(t, lockerFor(openEach(t, rs.URLs()), "order/1"), "order/1", nil)
	mustAcquire(t, lockerFor(openEach(t, rs.URLs()[:1]), "order/1"), "order/1", nil)
}

func TestNamesSpreadOverTheShardsOfACluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t, redisserver.ClusterOptions{Shards: 6, NodeTimeout: calmTimeout})
	wantHalfOnEach(t, []string{c.URL() + slotsOnSixShards[0], c.URL() + slotsOnSixShards[1]}, c.Servers())
}

// openEach returns a Locker for each URL.
func openEach(t *testing.T, urls []string) (lockers []*redlock.Locker) {
	t.Helper()
	for _, url := range urls {
		lockers = append(lockers, open(t, []string{url}, nil))
	}
	return lockers
}

// wantHalfOnEach locks names through the Lockers of two URLs. A second client must find them held,
// and each server must store half of them.
func wantHalfOnEach(t *testing.T, urls []string, servers []*redisserver.Server) {
	t.Helper()
	const names = 40
	holder, rival := openEach(t, urls), openEach(t, urls)
	for i := range names {
		name := fmt.Sprint("job/", i)
		mustAcquire(t, lockerFor(holder, name), name, nil)
		_, err := lockerFor(rival, name).TryAcquire(t.Context(), name, nil)
		wantErrors(t, err, []error{redlock.ErrHeld})
	}
	for _, s := range servers {
		// A lock does not wait for the last of its three nodes.
		await.True(t, patience, s.Addr()+" has half of the leases", func() bool {
			return len(askMember(t, s, "KEYS", "*{job/*}").([]any)) == names/2
		})
	}
}
