package etcd

import (
	"context"
	"slices"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testutil/backendtest"
	"example.com/redlock/internal/testutil/testaid"
)

// Each case has a cluster of its own, so that their elections and timeouts pass side by side.
//
// Faults: F82, F84, B64.
func TestMembersFail(t *testing.T) {
	inParallel(t)
	for _, c := range []struct {
		name string
		run  func(servers, *testing.T)
		long bool
	}{
		{"FollowerFrozen", servers.followerFrozen, true},
		{"FollowerKilled", servers.followerKilled, true},
		{"LeaderFrozen", servers.leaderFrozen, true},
		{"LeaderKilled", servers.leaderKilled, false},
		{"SilentWatch", servers.silentWatch, true},
		{"LeaderAlone", servers.leaderAlone, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.long {
				testaid.Nightly(t, "clients and members wait out their timeouts")
			}
			t.Parallel()
			s := start()
			t.Cleanup(func() { _ = s.stop() })
			c.run(s, t)
		})
	}
}

// roles returns the leader, and then the others.
func (s servers) roles(t *testing.T) []*etcdserver.Member {
	wantErr(t, s.Healthy(testContext(t)), nil)
	leader := must(s.Leader(testContext(t)))
	return slices.Concat(s.Members[leader:], s.Members[:leader])
}

// contend runs disturb beside contenders, a holder and a waiter. The waiter must keep its place.
func (s servers) contend(t *testing.T, disturb func(progress func())) {
	holder := acquire(t, s.locker(t), "lasting")
	lk := s.locker(t)
	waiting := make(chan error, 1)
	go func() {
		_, err := lk.Acquire(t.Context(), "lasting", nil)
		waiting <- err
	}()
	s.awaitKeys(t, "lasting", 2)
	place := s.keys(t, "lasting").Kvs[0].CreateRevision
	backendtest.Contend(t, s.harness(), func(progress func()) {
		disturb(func() {
			progress()
			await.True(t, testTimeout, "the holder finds another member", func() bool { return holder.Extend(testContext(t)) == nil })
			release(t, acquire(t, s.locker(t), "newcomer"))
		})
		s.roles(t)
	})
	if now := s.keys(t, "lasting").Kvs[0].CreateRevision; now != place {
		t.Errorf("the waiter's place was %d, and is %d", place, now)
	}
	release(t, holder)
	wantErr(t, <-waiting, nil)
}

func (s servers) followerFrozen(t *testing.T) {
	s.contend(t, func(progress func()) {
		follower := s.roles(t)[1]
		wantErr(t, follower.Freeze(), nil)
		progress()
		wantErr(t, follower.Thaw(), nil)
		progress()
	})
}

func (s servers) followerKilled(t *testing.T) {
	s.contend(t, func(progress func()) {
		follower := s.roles(t)[1]
		wantErr(t, follower.Kill(), nil)
		progress()
		if i := slices.Index(s.Members, follower); s.locker(t).Nodes(testContext(t))[i].Standing != "unreachable" {
			t.Error("Nodes does not miss the dead member")
		}
		wantErr(t, follower.Restart(testContext(t)), nil)
	})
}

func (s servers) leaderFrozen(t *testing.T) { s.leaderFails(t, (*etcdserver.Member).Freeze) }
func (s servers) leaderKilled(t *testing.T) { s.leaderFails(t, (*etcdserver.Member).Kill) }

func (s servers) leaderFails(t *testing.T, harm func(*etcdserver.Member) error) {
	s.contend(t, func(progress func()) {
		leader := s.roles(t)[0]
		wantErr(t, harm(leader), nil)
		progress()
		// It is not thawed: before 3.4.31 it would revoke leases that its successor has renewed.
		wantErr(t, leader.Kill(), nil)
		wantErr(t, leader.Restart(testContext(t)), nil)
	})
}

// silentWatch has a waiter whose member stays frozen.
func (s servers) silentWatch(t *testing.T) {
	members, st := s.roles(t), s.store(t)
	other := closing(t, must(Open(t.Context(), "etcd://"+members[0].Addr(), &redlock.Options{TTL: longTTL})))
	// The store is to begin with a follower.
	st.current.open = func() (*link, error) {
		st.current.open = st.connect
		return st.login(st.members[slices.Index(s.Members, members[1])])
	}
	holder, w := acquire(t, other, "silent"), enqueue(t, lockerOf(t, st), "silent")
	wantErr(t, members[1].Freeze(), nil)
	defer members[1].Thaw()
	release(t, holder)
	release(t, w.wins(t))
}

// leaderAlone has a leader that still answers keep-alives, though the others might have deposed it.
func (s servers) leaderAlone(t *testing.T) {
	members := s.roles(t)
	lk := closing(t, must(Open(t.Context(), "etcd://"+members[0].Addr(), nil)))
	long := must(lk.Acquire(testContext(t), "long", &redlock.AcquireOptions{TTL: longTTL}))
	brief := must(lk.Acquire(testContext(t), "brief", &redlock.AcquireOptions{TTL: 2 * time.Second}))
	for _, m := range members[1:] {
		wantErr(t, m.Kill(), nil)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	wantErr(t, long.Extend(ctx), lockerr.ErrNoQuorum)
	wantErr(t, members[0].Freeze(), nil)
	await.True(t, testTimeout, "the holder gives up by its own clock", func() bool { return brief.Context().Err() != nil })
	wantErr(t, context.Cause(brief.Context()), lockerr.ErrLost)
	wantErr(t, members[0].Kill(), nil)
	_, err := lk.Doctor(testContext(t))
	wantErr(t, err, lockerr.ErrNoQuorum)
}
