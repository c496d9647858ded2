//go:build linux

package partition

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

func (s *site) do(server *redisserver.Server, command ...string) string {
	s.t.Helper()
	reply, err := server.Do(s.ctx, command...)
	s.must(err)
	return fmt.Sprint(reply)
}

// serves reports whether a member believes that its cluster is up.
func (s *site) serves(member *redisserver.Server) bool {
	return strings.Contains(s.do(member, "CLUSTER", "INFO"), "cluster_state:ok")
}

// awaitPong returns when a member has just heard from another, so that its next ping is as far away as it can be.
func (s *site) awaitPong(member, from *redisserver.Server) {
	id := s.do(from, "CLUSTER", "MYID")
	s.await("a pong", func() bool {
		for line := range strings.Lines(s.do(member, "CLUSTER", "NODES")) {
			// id address flags master ping pong ...
			if f := strings.Fields(line); f[0] == id {
				pong, _ := strconv.ParseInt(f[5], 10, 64)
				return time.Since(time.UnixMilli(pong)) < 2*stage.RetryBackoff
			}
		}
		return false
	})
}

// The second of two masters has two of the three slots, so it is a quorum by itself. When it is cut
// off, it grants locks until a node timeout after its next ping.
//
// Faults: F130.
func TestATakeoverWaitsForTheOldMaster(t *testing.T) {
	t.Parallel()
	t.Run("short max-ttl", func(t *testing.T) { testTakeover(t, 5*time.Second, 2*time.Second) })
	t.Run("ratio of the defaults", func(t *testing.T) { testTakeover(t, 6*time.Second, 12*time.Second) })
}

func testTakeover(t *testing.T, nodeTimeout, maxTTL time.Duration) {
	s := newSite(t, setup.StartClusterOnHosts, redisserver.ClusterOptions{Shards: 2, Replicas: 2, NodeTimeout: nodeTimeout})
	members := s.Cluster.Servers()
	otherMaster, oldMaster, replica := members[0], members[1], members[3]
	with := withMaxTTL(maxTTL, s.URLs...)
	s.declare(with)
	a := s.client("A", with)
	// B asks the replica first, so the quarantine begins as early as it can.
	b := s.client("B", withMaxTTL(maxTTL, "redis+cluster://"+replica.Addr()))
	s.acquire(a, "before")
	s.must(s.Cluster.Whole(s.ctx))

	s.awaitPong(oldMaster, otherMaster)
	s.isolate(oldMaster.Host(), a.Host())
	s.do(replica, "CLUSTER", "FAILOVER", "TAKEOVER")

	// A takes ever new names for as long as the old master grants them, and B asks for each.
	var last *stage.Lease
	var lastName string
	for i := 0; s.serves(oldMaster); i++ {
		name := fmt.Sprint(job, i)
		if lease := s.try(a, name, time.Second); lease != nil {
			last, lastName = lease, name
			if s.try(b, name, 250*time.Millisecond) != nil {
				s.wantEnded(lease)
			}
		}
	}
	if last == nil {
		t.Fatal("the old master granted nothing after the cut, so the test proves nothing")
	}
	s.acquire(b, lastName)
	s.wantEnded(last)
}

// A master that restarts cut off from the cluster serves its old slot for a whole node timeout.
//
// Faults: F131.
func TestAReplacedMasterThatRestartsCutOffGetsNoVote(t *testing.T) {
	s := newSite(t, setup.StartClusterOnHosts, redisserver.ClusterOptions{Replicas: 1, NodeTimeout: 10 * time.Second})
	members := s.Cluster.Servers()
	oldMaster, second, third, replica := members[0], members[1], members[2], members[3]
	with := withMaxTTL(2*time.Second, s.URLs...)
	s.declare(with)
	s.must(s.Cluster.Whole(s.ctx))
	s.must(oldMaster.Kill())
	_, err := s.Cluster.Master(s.ctx, 0)
	s.must(err)
	s.awaitVotes(with)

	b := s.client("B", with)
	s.isolate(oldMaster.Host())
	s.cut(b.Host(), second.Host())
	held := s.acquire(b, job) // on the replica and the third master
	a := s.client("A", withMaxTTL(with.MaxTTL, "redis+cluster://"+oldMaster.Addr()))
	s.cut(a.Host(), replica.Host(), third.Host())

	s.must(oldMaster.Restart(s.ctx))
	s.await("the old master serves its slot again", func() bool { return s.serves(oldMaster) })
	for s.serves(oldMaster) {
		if s.try(a, job, time.Second) != nil {
			s.wantEnded(held)
			t.Fatal("A got the lock, although it reaches only one of the present masters")
		}
	}
}

// While a client is suspended, a master is replaced and its address goes to another cluster, as the
// address of a pod does. The URL does not list that address.
//
// Faults: F132.
func TestAClientDoesNotFollowAnAddressIntoAnotherCluster(t *testing.T) {
	s := newSite(t, setup.StartClusterOnHosts, redisserver.ClusterOptions{Replicas: 1})
	members := s.Cluster.Servers()
	oldMaster, second, third, replica := members[0], members[1], members[2], members[3]
	with := withMaxTTL(2*time.Second, "redis+cluster://"+second.Addr()+","+third.Addr())
	s.declare(with)
	a, b := s.client("A", with), s.client("B", with)
	s.acquire(a, "before")
	s.await("A uses the first master", func() bool { return strings.Contains(s.do(oldMaster, "CLIENT", "LIST"), " addr="+a.Host().IP()+":") })

	s.must(a.Freeze())
	s.must(s.Cluster.Failover(s.ctx, replica, redisserver.Orderly))
	stranger := s.replaceByAnotherCluster(oldMaster)
	s.must(a.Thaw())
	s.acquire(a, "after")
	s.awaitVotes(with)

	// Each client now needs the vote of the first slot.
	s.cut(a.Host(), third.Host())
	s.cut(b.Host(), second.Host())
	held := s.acquire(a, job)
	if keys := s.do(stranger, "KEYS", "*"); keys != "[]" {
		t.Errorf("the other cluster has the keys %s", keys)
	}
	if s.try(b, job, with.TTL) != nil {
		s.wantEnded(held)
	}
}

// replaceByAnotherCluster stops a member, and starts a cluster of one server at its address.
func (s *site) replaceByAnotherCluster(member *redisserver.Server) *redisserver.Server {
	s.must(member.Stop())
	stranger := fixture.StartServer(s.t, redisserver.Options{
		Host: member.Host(),
		Port: int(netip.MustParseAddrPort(member.Addr()).Port()),
		Args: []string{"--cluster-enabled", "yes", "--cluster-node-timeout", "2000"},
	})
	s.do(stranger, "CLUSTER", "ADDSLOTSRANGE", "0", "16383")
	s.await("the other cluster is up", func() bool { return s.serves(stranger) })
	return stranger
}
