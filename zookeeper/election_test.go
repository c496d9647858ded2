package zookeeper

import (
	"testing"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/testaid"
)

// This tests the servers that other tests rely on. ZooKeeper 3.8.0 without forceSnapshotSync forgets the holder here,
// and grants the name again. A busy machine may kill the member too late to show that.
//
// Faults: F115.
func TestALeaseOutlastsAMemberThatDiesWhileItCatchesUp(t *testing.T) {
	testaid.Nightly(t, "it starts seven JVMs")
	s := newSetup(t)
	servers, err := zkserver.Start(s.ctx, 3)
	s.want(err, nil)
	t.Cleanup(func() { _ = servers.Stop() })
	i, err := servers.Leader(s.ctx)
	s.want(err, nil)
	leader, behind, other := servers.Members[i], servers.Members[(i+1)%3], servers.Members[(i+2)%3]
	// A member with an empty log would get a snapshot with any setting.
	witness := s.rawAt([]string{behind.Addr()})
	s.catchUp(witness)
	witness.Close()

	s.want(behind.Kill(), nil)
	s.writeMuch(leader)
	s.hold(s.open("zk://"+leader.Addr()+s.base, redlock.Options{}), job(lasting))
	s.want(other.Kill(), nil)
	s.want(leader.Kill(), nil)

	before, err := behind.Epoch()
	s.want(err, nil)
	s.want(behind.Restart(s.ctx), nil)
	restarted := make(chan error, 1)
	go func() { restarted <- leader.Restart(s.ctx) }()
	await.True(t, testTimeout, "the member that is behind joins a new leader", func() bool {
		now, err := behind.Epoch()
		return err == nil && now > before
	})
	s.want(behind.Kill(), nil)
	s.want(<-restarted, nil)
	s.want(leader.Kill(), nil)

	s.want(behind.Restart(s.ctx), nil)
	s.want(other.Restart(s.ctx), nil)
	s.refused(s.open("zk://"+other.Addr()+s.base, redlock.Options{}), job(lasting), lockerr.ErrHeld)
}

// writeMuch writes 25 MB in 100 transactions, so that a member needs a while to catch up.
// A leader may send a snapshot for more than 500 transactions.
func (s *setup) writeMuch(m *zkserver.Member) {
	s.Helper()
	raw := s.rawAt([]string{m.Addr()})
	defer raw.Close()
	data := make([]byte, 250_000)
	for range 100 {
		_, err := raw.Set("/", data, anyVersion)
		s.want(err, nil)
	}
}
