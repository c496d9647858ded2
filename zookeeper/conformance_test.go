package zookeeper

import (
	"slices"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/internal/engine"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/soak"
	"example.com/redlock/internal/testutil/testaid"
)

func (s *setup) harness() backendtest.Harness {
	c := s.client()
	// meddle repeats do until it gets through.
	meddle := func(t *testing.T, name string, do func(z *session, dir string, q queue) error) (entries int) {
		await.True(t, testTimeout, "the ensemble answers", func() bool {
			q, err := query(t.Context(), c.store, adminTTL, func(z *session) (queue, error) {
				q, err := z.readLatestQueue(pathOf(s.base, name))
				if err == nil && do != nil {
					err = do(z, pathOf(s.base, name), q)
				}
				return q, err
			})
			entries = len(q)
			return err == nil
		})
		return entries
	}
	return backendtest.Harness{
		Open:            func(t *testing.T) engine.Backend { return newSetup(t).open(cluster.URL()+s.base, redlock.Options{}) },
		Entries:         func(t *testing.T, name string) int { return meddle(t, name, nil) },
		Sessions:        true,
		DeadWaitersStay: true,
		Refusals: map[string]func(*testing.T) (engine.Backend, error){
			"wrong password": func(t *testing.T) (engine.Backend, error) {
				in := newSetup(t)
				_, err := in.raw().Create(in.base, nil, 0, zk.DigestACL(zk.PermAll, "ann", "right"))
				in.want(err, nil)
				return in.open(strings.Replace(cluster.URL(), "//", "//ann:wrong@", 1)+in.base, redlock.Options{}), lockerr.ErrNotPermitted
			},
		},
		Connect: func(t *testing.T, o redlock.Options) (engine.Backend, backendtest.Network) {
			in := newSetup(t)
			network, err := faultproxy.StartNetwork(cluster.Addrs()...)
			in.want(err, nil)
			t.Cleanup(func() { _ = network.Close() })
			return in.open("zk://"+strings.Join(network.Addrs(), ",")+s.base, o), network
		},
		EndSessions: func(t *testing.T, name string) {
			meddle(t, name, func(z *session, dir string, q queue) error {
				var deletes []any
				for _, e := range slices.Backward(q) {
					deletes = append(deletes, &zk.DeleteRequest{Path: dir + "/" + e.node, Version: anyVersion})
				}
				_, err := z.conn.Multi(deletes...)
				return err
			})
		},
		Plant: func(t *testing.T, name string) func() {
			return newSetup(t).plant(pathOf(s.base, name)+"/_c_other-lock-", zk.FlagEphemeralSequential)
		},
	}
}

// It does not run in parallel, because tests that start a JVM or flood the ensemble can delay answers by seconds.
func TestConformance(t *testing.T) { backendtest.Run(t, newSetup(t).harness()) }

func TestSoakConformance(t *testing.T) {
	soak.Only(t)
	backendtest.Soak(t, newSetup(t).harness())
}

// Faults: F84, B114.
func TestMembersKilled(t *testing.T) {
	testaid.Nightly(t, "it restarts two JVMs, and waits for an election")
	contend(t, (*zkserver.Member).Kill, func(m *zkserver.Member) error { return m.Restart(t.Context()) })
}

// Faults: F84, B114.
func TestMembersFrozen(t *testing.T) {
	testaid.Nightly(t, "the ensemble finds a frozen member only by its timeouts")
	contend(t, (*zkserver.Member).Freeze, (*zkserver.Member).Thaw)
}

// contend harms and repairs a follower, and then the leader, while clients contend for a name.
func contend(t *testing.T, harm, repair func(*zkserver.Member) error) {
	s := newSetup(t)
	s.ctx = t.Context()
	backendtest.Contend(t, s.harness(), func(progress func()) {
		for _, pastLeader := range []int{1, 0} {
			m := cluster.Members[(s.leader()+pastLeader)%3]
			s.want(harm(m), nil)
			progress()
			s.want(repair(m), nil)
		}
		s.leader()
	})
}
