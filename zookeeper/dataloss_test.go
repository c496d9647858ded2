package zookeeper

import (
	"testing"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/testaid"
)

func TestSessionEndsOnceTheServerHasLostItsData(t *testing.T) {
	testaid.Nightly(t, "it starts a JVM twice")
	s := parallelSetup(t)
	server := s.start(zkserver.Config{})
	c := s.open(server.URL()+s.base, redlock.Options{})
	holder := s.hold(c, job(lasting))
	// Once the new server has had as many writes as the old one, it says by itself that the session has expired.
	for range 300 {
		s.want(holder.Extend(s.ctx), nil)
	}
	waiter := s.enqueue(c, job(lasting))

	s.want(server.Members[0].RestartEmpty(s.ctx), nil)
	waiter(lockerr.ErrLost)
	s.want(holder.Extend(s.ctx), lockerr.ErrLost)
	s.hold(c, job(lasting))
}

// Init cannot make clients trust an ensemble that has lost its data: it stores nothing, and they ask for nothing.
func TestInitChangesNothingForLocks(t *testing.T) {
	s := parallelSetup(t)
	c, raw := s.client(), s.raw()
	for _, o := range []backend.InitOptions{{}, {Force: true}} {
		for _, state := range c.Init(s.ctx, o) {
			s.want(state.Err, nil)
		}
	}
	await.True(t, testTimeout, "Init has left no node below the base", func() bool {
		s.catchUp(raw)
		children, _, err := raw.Children(s.base)
		return len(children) == 0 && ignore(err, zk.ErrNoNode) == nil
	})
	s.hold(c, job(lasting))

	withoutInit := newSetup(t)
	withoutInit.hold(withoutInit.client(), job(lasting))
}

// A member that hangs up on one session but serves a new one, as at maxClientCnxns, has lost nothing.
func TestRefusedSessionKeepsItsLease(t *testing.T) {
	s := parallelSetup(t)
	c, proxy := s.proxied()
	holder := s.hold(c, job(lasting))
	z := c.session(lasting)
	s.want(proxy.Refuse(true), nil)
	refused := z.route.nextRefusal()
	proxy.Cut()
	<-refused
	for _, member := range append(cluster.Addrs(), proxy.Addr()) {
		if s.openAt(member).store.hasLostDataOf(z) {
			t.Errorf("%s is said to have lost data", member)
		}
	}
	s.want(proxy.Refuse(false), nil)
	await.True(t, testTimeout, "the lease is extended", func() bool { return holder.Extend(s.ctx) == nil })
}
