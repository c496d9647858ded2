package zookeeper

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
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
		s.diagnosed(c, lockerr.ErrNotPermitted.Error())
	}
	ann.session(lasting).route.cut()
	s.handOver(holder, s.enqueue(ann, job(lasting)))
}

// diagnosed checks the doctor's verdict on all members.
func (s *setup) diagnosed(c client, verdict string) {
	s.Helper()
	s.unlessSlow(askOthersTimeout, func() error {
		findings, _ := c.Doctor(s.ctx)
		if err := findings[len(findings)-1].Err; err == nil || !strings.Contains(err.Error(), verdict) {
			return fmt.Errorf("the doctor says %v, want %q", err, verdict)
		}
		return nil
	})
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
		s.diagnosed(c, "localSessionsUpgradingEnabled")
	}
}
