package zookeeper

import (
	"context"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
)

// brief is a TTL that a test waits out.
const brief = 4 * time.Second

// Faults: B113.
func TestSessionExpiresWhileWaiting(t *testing.T) {
	s := parallelSetup(t)
	other := s.client()
	c, proxy := s.proxied()
	holder := s.hold(other, job(lasting))
	result := s.enqueue(c, job(brief))
	proxy.SetMode(faultproxy.ToServer, faultproxy.Swallow)
	s.entries(other, 1)
	proxy.SetMode(faultproxy.ToServer, faultproxy.Pass)
	s.entries(other, 2) // it has queued again, in a new session
	s.release(holder)
	s.release(result(nil))
	s.entries(other, 0)
}

// An error would cost a whole back-off between the driver's probes, at the end of every long outage.
func TestTryStartsOverIfItsSessionHasExpiredDuringAnOutage(t *testing.T) {
	s := parallelSetup(t)
	c, proxy := s.proxied()
	claim := c.store.Claim(job(lasting), func() {})
	defer claim.Close()
	s.want(proxy.Refuse(true), nil)
	if _, err := claim.Try(s.ctx); err == nil {
		t.Fatal("Try has succeeded without a server")
	}
	s.want(proxy.Refuse(false), nil)
	c.session(lasting).end(errExpired)
	_, err := claim.Try(s.ctx)
	s.want(err, nil)
}

// Faults: F82, B10, B11.
func TestHolderStopsBeforeItsSessionEnds(t *testing.T) {
	s := parallelSetup(t)
	c, proxy := s.proxied()
	holder := s.hold(c, job(brief))
	proxy.SetMode(faultproxy.ToServer, faultproxy.Swallow)
	rival := s.succeed(holder)
	proxy.SetMode(faultproxy.ToServer, faultproxy.Pass)
	s.want(holder.Release(s.ctx), lockerr.ErrLost)
	s.release(rival)
	s.hold(c, job(brief))
}

// succeed takes the lock of a holder that does not release it.
func (s *setup) succeed(holder contract.Lease) contract.Lease {
	s.Helper()
	rival := s.hold(s.client(), job(lasting))
	if early := time.Until(holder.Deadline()); early > 0 {
		s.Errorf("a rival has the lock %v before the deadline", early)
	}
	return rival
}

func TestCloseLeavesAHeldLease(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	holder := s.hold(c, job(brief))
	s.want(c.Close(s.ctx), nil)
	s.succeed(holder)
}

// Faults: B109.
func TestLostReplyToCreate(t *testing.T) {
	t.Parallel()
	for name, goesOn := range map[string]bool{"the caller goes on": true, "the caller gives up": false} {
		t.Run(name, func(t *testing.T) {
			s := parallelSetup(t)
			other := s.client()
			c, proxy := s.proxied()
			s.hold(c, contract.Request{Name: "job/keeps the parent", TTL: lasting, NoRenew: true})
			proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
			claim := c.store.Claim(job(lasting), func() {})
			defer claim.Close()
			failed := make(chan error, 1)
			go func() {
				_, err := claim.Try(s.ctx)
				failed <- err
			}()
			created := s.entries(other, 1)[0]
			if proxy.Cut(); <-failed == nil {
				t.Fatal("the reply was not lost")
			}
			proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
			if goesOn {
				await.True(t, testTimeout, "the claim wins", func() bool {
					turn, err := claim.Try(s.ctx)
					return err == nil && turn.Token != 0
				})
				if found := s.entries(other, 1)[0]; found != created {
					t.Errorf("%s has taken the place of %s", found.node, created.node)
				}
			}
			s.want(claim.Drop(s.ctx), nil)
			s.entries(other, 0)
		})
	}
}

// Faults: B09.
func TestUndroppedNodeGoesWhileTheSessionLives(t *testing.T) {
	s := parallelSetup(t)
	c, proxy := s.proxied()
	claim := c.store.Claim(job(lasting), func() {})
	await.True(t, testTimeout, "the claim wins", func() bool {
		_, err := claim.Try(s.ctx)
		return err == nil
	})
	s.want(proxy.Refuse(true), nil)
	proxy.Cut()
	if claim.Drop(s.ctx) == nil {
		t.Fatal("Drop has succeeded without a server")
	}
	claim.Close()
	s.want(proxy.Refuse(false), nil)
	s.hold(c, job(lasting))
}

func TestRequestThatMissedTheLinkFailsWithTheOthers(t *testing.T) {
	s := parallelSetup(t)
	c, proxy := s.proxied()
	s.inspect(c)
	_, err := query(s.ctx, c.store, adminTTL, func(z *session) (listing, error) {
		refused := z.route.nextRefusal()
		_ = proxy.Refuse(true)
		proxy.Cut()
		<-refused
		return z.list(s.base)
	})
	if err == nil || s.ctx.Err() != nil {
		t.Errorf("the request ends with %v, and its context with %v", err, s.ctx.Err())
	}
}

// Faults: B114.
func TestWaiterWatchesAgainAfterAReconnect(t *testing.T) {
	s := parallelSetup(t)
	c, proxy := s.proxied()
	holder := s.hold(s.client(), job(lasting))
	result := s.enqueue(c, job(lasting))
	proxy.Cut()
	s.handOver(holder, result)
}

// Faults: B64.
func TestSilentMemberIsLeftOnceAnotherAnswers(t *testing.T) {
	s := parallelSetup(t)
	silent, other := s.proxy(cluster.Addrs()[0]), s.proxy(cluster.Addrs()[1])
	s.want(other.Refuse(true), nil)
	c := s.open("zk://"+silent.Addr()+","+other.Addr()+s.base, redlock.Options{})
	holder := s.hold(c, job(lasting))
	first := c.session(lasting).route.current()
	silent.SetMode(faultproxy.ToClient, faultproxy.Hold)
	ctx, cancel := context.WithTimeout(s.ctx, 2*frozenAfter)
	defer cancel()
	s.want(holder.Extend(ctx), context.DeadlineExceeded)
	if first.isClosed() {
		t.Error("the link was cut although no other member answers")
	}
	s.want(other.Refuse(false), nil)
	await.True(t, testTimeout, "the lease is extended", func() bool { return holder.Extend(s.ctx) == nil })
	other.SetMode(faultproxy.ToClient, faultproxy.Hold)
	s.want(c.Close(s.ctx), nil)
	s.want(s.ctx.Err(), nil)
}

// A leader without followers still answers reads and syncs.
func TestRenewalNeedsAQuorum(t *testing.T) {
	s := newSetup(t)
	defer s.leader()
	leader := cluster.Members[s.leader()]
	holder := s.hold(s.open("zk://"+leader.Addr()+s.base, redlock.Options{}), job(lasting))
	for _, m := range cluster.Members {
		if m != leader {
			s.want(m.Freeze(), nil)
			defer func() { s.want(m.Thaw(), nil) }()
			await.True(t, testTimeout, "the member stands still", func() bool {
				stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.Pid()))
				return strings.Contains(string(stat), ") T ")
			})
		}
	}
	ctx, cancel := context.WithTimeout(s.ctx, 500*time.Millisecond)
	defer cancel()
	s.want(holder.Extend(ctx), lockerr.ErrNoQuorum)
}

func TestOnlyReportedBeatsCount(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	member := touches{known: at(0)}
	member.add(heartbeat{sent: at(1), answered: at(2)}, 12*time.Second)
	member.add(heartbeat{sent: at(3), answered: at(6)}, 12*time.Second)
	for _, c := range []struct{ write, until int64 }{{4, 12}, {5, 13}, {8, 13}, {9, 15}, {99, 15}} {
		if got := member.prove(at(c.write), 12*time.Second).Unix(); got != c.until {
			t.Errorf("a write at %d proves the session until %d, want %d", c.write, got, c.until)
		}
	}
}

func TestBeatsOfALongSessionCount(t *testing.T) {
	var member touches
	now := time.Now()
	for range 200 {
		now = now.Add(idleTimeout)
		member.add(heartbeat{now, now}, timeoutFor(lasting))
	}
	if lasts := member.prove(now, timeoutFor(lasting)).Sub(now); lasts < lasting {
		t.Errorf("a write proves only %v", lasts)
	}
}

func TestManyTTLsNeedFewSessions(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	holder := s.hold(c, job(lasting-time.Millisecond))
	if c.session(lasting) == nil {
		t.Error("the TTL was not rounded up")
	}
	s.release(holder)
	for i := range time.Duration(fewSessions) {
		s.release(s.hold(c, job(time.Minute+i*time.Second)))
	}
	if c.session(lasting) != nil {
		t.Error("an idle session is kept among many")
	}
}

func TestMissedBeatsAreMadeUpFor(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	s.release(s.hold(c, job(lasting)))
	await.True(t, testTimeout, "the link is up", func() (aged bool) {
		_ = c.session(lasting).route.timed(func() error { return nil }, func(l *link, now time.Time) {
			l.touches, aged = touches{known: now.Add(-lasting * 5 / 4)}, true
		})
		return aged
	})
	s.hold(c, job(lasting))
}

// Faults: F138.
func TestMissedBeatsCostNoConnectionToAFullServer(t *testing.T) {
	s := parallelSetup(t)
	c, proxy := s.proxied()
	holder := s.hold(c, job(lasting))
	s.want(proxy.Refuse(true), nil)
	s.want(c.session(lasting).route.timed(func() error { return nil }, func(l *link, now time.Time) {
		l.touches = touches{known: now.Add(-lasting * 5 / 4)}
	}), nil)
	s.want(holder.Extend(s.ctx), lockerr.ErrNoQuorum)
	s.want(holder.Release(s.ctx), nil)
}

// The servers give sessions of an hour at most.
func TestServersBoundTheLease(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	s.refused(c, job(61*time.Minute), lockerr.ErrBadOption)
	s.hold(c, job(time.Hour))
	if lasts := c.session(time.Hour).route.lasts(time.Now()); lasts > time.Hour {
		t.Errorf("the session is relied on for %v", lasts)
	}
}

func TestOnlyIdleSessionsRetire(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	holder := s.hold(c, job(lasting))
	first := c.session(lasting)
	first.endIfUnused(0)
	s.want(first.lifeCtx.Err(), nil)
	s.release(holder)
	await.True(t, testTimeout, "the session is forgotten", func() bool {
		first.endIfUnused(0)
		return c.session(lasting) == nil
	})
	s.hold(c, job(lasting))
}
