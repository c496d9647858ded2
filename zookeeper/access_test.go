package zookeeper

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/zkserver"
)

// Faults: B116.
func TestUsers(t *testing.T) {
	s := parallelSetup(t)
	raw, hers := s.raw(), zk.DigestACL(zk.PermAll, "ann", "p@ss")
	s.want(raw.AddAuth("digest", []byte("ann:p@ss")), nil)
	_, err := raw.Multi(&zk.CreateRequest{Path: s.base, Acl: anyone}, &zk.CreateRequest{Path: s.base + "/ann", Acl: hers})
	s.want(err, nil)
	_, err = raw.SetACL(s.base, zk.WorldACL(zk.PermRead), anyVersion)
	s.want(err, nil)
	s.base += "/ann/locks"
	as := func(login string) client {
		return s.open(strings.Replace(cluster.URL(), "//", "//"+login, 1)+s.base, redlock.Options{})
	}

	ann := as("ann:p%40ss@")
	holder := s.hold(ann, job(lasting))
	s.catchUp(raw)
	for _, path := range []string{"", "/job", "/job/" + s.entries(ann, 1)[0].node} {
		if acl, _, err := raw.GetACL(s.base + path); !slices.Equal(acl, hers) {
			t.Errorf("the ACL of %q is %v, %v", path, acl, err)
		}
	}
	for _, c := range []client{as(""), as("ann:mistyped@")} {
		s.refused(c, job(lasting), lockerr.ErrNotPermitted)
		s.want(c.Break(s.ctx, "job", true), lockerr.ErrNotPermitted)
		s.want(checkVerdict(s.diagnose(c), lockerr.ErrNotPermitted.Error()), nil)
	}
	ann.session(lasting).route.cut()
	s.handOver(holder, s.enqueue(ann, job(lasting)))
}

// diagnose returns the doctor's findings. A member that is too slow for the doctor's timeouts cannot
// be diagnosed, so it asks again while it lacks an answer.
func (s *setup) diagnose(c client) (findings []backend.Finding) {
	s.Helper()
	await.True(s, testTimeout, "all members answer the doctor", func() bool {
		findings, _ = c.Doctor(s.ctx)
		return !slices.ContainsFunc(findings, func(f backend.Finding) bool {
			return f.Err != nil && !errors.Is(f.Err, lockerr.ErrNotPermitted) && !errors.Is(f.Err, lockerr.ErrUnfit)
		})
	})
	return findings
}

// checkVerdict checks the doctor's verdict on all members.
func checkVerdict(findings []backend.Finding, verdict string) error {
	if err := findings[len(findings)-1].Err; err == nil || !strings.Contains(err.Error(), verdict) {
		return fmt.Errorf("the doctor says %v, want %q", err, verdict)
	}
	return nil
}

func TestNoMemberAnswers(t *testing.T) {
	s := parallelSetup(t)
	_, proxy := s.proxied()
	s.want(proxy.Refuse(true), nil)
	lk, err := Open(s.ctx, "zk://ann:secret@"+proxy.Addr(), &redlock.Options{ConnectWait: time.Millisecond})
	s.want(err, nil)
	_, err = lk.Acquire(s.ctx, "job", nil)
	s.want(err, lockerr.ErrNoQuorum)
	if text := err.Error(); !strings.Contains(text, "refused") || strings.Contains(text, "secret") || contract.MayBeHeld(err) {
		t.Errorf("%v, may be held: %v", err, contract.MayBeHeld(err))
	}
	s.want(lk.Close(s.ctx), nil)
}

// Faults: F113.
func TestLocalSessionsAreUnfit(t *testing.T) {
	s := parallelSetup(t)
	servers, err := zkserver.Config{Settings: []string{"localSessionsEnabled=true"}}.Start(s.ctx, 2)
	s.want(err, nil)
	t.Cleanup(func() { _ = servers.Stop() })
	for _, member := range servers.Addrs() { // the leader and a follower
		c := s.openAt(member)
		s.refused(c, job(lasting), lockerr.ErrUnfit)
		s.want(checkVerdict(s.diagnose(c), "localSessionsUpgradingEnabled"), nil)
	}
}
