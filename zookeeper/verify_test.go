package zookeeper

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

func (s *setup) openAt(members ...string) client {
	return s.open("zk://"+strings.Join(members, ",")+s.base, redlock.Options{})
}

// unlessSlow runs check as a trial. A server that is silent for timeout passes for one that is down. A new
// JVM waits for a processor several times as long as the test does, so the slack is only a part of that time.
func (s *setup) unlessSlow(timeout time.Duration, check func() error) {
	s.Helper()
	trial.Run(s, func() error { return trial.Timed(timeout/4, check) })
}

// Faults: F102.
func TestSeparateServersAreRefused(t *testing.T) {
	testaid.Nightly(t, "a server that is 100 ms late passes for one that is down")
	s := parallelSetup(t)
	lone, member := s.start(zkserver.Config{}).Addrs()[0], cluster.Addrs()[0]
	down := s.proxy(lone)
	s.want(down.Refuse(true), nil)
	for _, url := range []struct {
		name    string
		members []string
	}{
		{"a server and a member", []string{lone, member}}, // first, because a cold JVM would miss stragglerTimeout
		{"a server and an ensemble", append(cluster.Addrs(), lone)},
		{"the other server is down", []string{lone, down.Addr()}},
	} {
		name, members := url.name, url.members
		timeout := askOthersTimeout
		if len(members) > 2 { // most servers agree, so a lock waits only briefly for the last
			timeout = stragglerTimeout
		}
		s.unlessSlow(timeout, func() error {
			_, err := s.openAt(members...).Acquire(s.ctx, contract.Request{Name: name, Mode: backend.Shared, TTL: lasting})
			if !errors.Is(err, lockerr.ErrUnfit) || !strings.Contains(err.Error(), "not one ensemble") {
				return fmt.Errorf("%s: Acquire returned %v, want a refusal", name, err)
			}
			return nil
		})
		c := s.open("zk://"+strings.Join(members, ",")+s.base, redlock.Options{FailFast: true}) // Init would wait for the server that is down
		s.unlessSlow(askOthersTimeout, func() error {
			findings, _ := c.Doctor(s.ctx)
			return checkVerdict(findings, errSeparate.Error())
		})
		s.unlessSlow(askOthersTimeout, func() error {
			states := c.Init(s.ctx, backend.InitOptions{})
			if slices.ContainsFunc(states, func(n backend.NodeState) bool { return n.Err == nil }) {
				return fmt.Errorf("%s: Init returned %+v, want only errors", name, states)
			}
			return nil
		})
	}
	s.hold(s.openAt(lone, s.proxy(lone).Addr()), job(lasting)) // one server by two names
}

// The session takes the only connection, so the server cannot be asked whether it stands alone.
func TestNoLockWhileNoServerVouches(t *testing.T) {
	s := parallelSetup(t)
	lone := s.start(zkserver.Config{Settings: []string{"maxClientCnxns=1"}}).Addrs()[0]
	down := s.proxy(lone)
	s.want(down.Refuse(true), nil)
	claim := s.openAt(lone, down.Addr()).store.Claim(job(lasting), func() {})
	defer claim.Close()
	await.True(t, testTimeout, "the check is put off", func() bool {
		_, err := claim.Try(s.ctx)
		if err == nil {
			t.Fatal("the lock was granted")
		}
		return errors.Is(err, errUnverified)
	})
}

func TestAMemberThatIsDownIsNoStranger(t *testing.T) {
	s := parallelSetup(t)
	members := cluster.Addrs()
	dead, frozen := s.proxy(members[2]), s.proxy(members[2])
	s.want(dead.Refuse(true), nil)
	frozen.SetMode(faultproxy.ToClient, faultproxy.Hold)
	for _, members := range [][]string{
		{members[0], members[1], dead.Addr()}, {members[0], members[1], frozen.Addr()}, {members[0], frozen.Addr()},
	} {
		c := s.openAt(members...)
		s.release(s.hold(c, job(lasting)))
		await.True(t, testTimeout, "the operator's check passes", func() bool {
			err := c.store.verifyAllServers(s.ctx)
			if errors.Is(err, lockerr.ErrUnfit) {
				t.Fatal(err)
			}
			return err == nil
		})
	}
}
