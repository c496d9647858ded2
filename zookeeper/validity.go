package zookeeper

import (
	"context"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
)

// The leader expires a session one timeout after it last heard of it, and no reply says when that
// was. A follower answers reads without the leader, and a deposed leader answers a sync. A write
// goes through the leader and a quorum, but does not extend the session there, because a follower
// reports its sessions only when the leader pings it, twice a tick.
//
// A timeout is at least two ticks. So a write proves that the leader knows of the requests that the
// same member answered a quarter of the timeout earlier. We send such a request, a heartbeat, every
// twelfth of the timeout. That leaves two thirds of the timeout to rely on.
const (
	reportsPerTimeout    = 4
	heartbeatsPerTimeout = 12
)

// timeoutFor returns the session timeout that guarantees a validity of ttl.
func timeoutFor(ttl time.Duration) time.Duration { return ttl * 3 / 2 }

// reliable is the inverse of timeoutFor.
func reliable(timeout time.Duration) time.Duration { return timeout * 2 / 3 }

// touches records when a member has received requests of a session.
type touches struct {
	// known is a lower bound on when the leader last heard of it. A handshake reaches the leader at once.
	known      time.Time
	heartbeats []heartbeat // the latest, oldest first
}

type heartbeat struct{ sent, answered time.Time }

// add records a heartbeat, and forgets those that are too old to prove anything.
func (t *touches) add(b heartbeat, timeout time.Duration) {
	t.heartbeats = slices.DeleteFunc(append(t.heartbeats, b), func(old heartbeat) bool { return b.sent.Sub(old.sent) > timeout })
}

// prove returns the earliest time at which the session can expire, given a successful write's send time.
func (t *touches) prove(sent time.Time, timeout time.Duration) time.Time {
	for len(t.heartbeats) > 0 && sent.Sub(t.heartbeats[0].answered) >= timeout/reportsPerTimeout {
		t.known = t.heartbeats[0].sent
		t.heartbeats = t.heartbeats[1:]
	}
	return t.known.Add(timeout)
}

// timed runs request. If it succeeds on the same link, timed calls then with route.mu and link.mu held.
func (r *route) timed(request func() error, then func(l *link, sent time.Time)) error {
	l, sent := r.current(), time.Now()
	err := request()
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && l != nil && l == r.link {
		l.mu.Lock()
		defer l.mu.Unlock()
		then(l, sent)
	}
	return err
}

// sendHeartbeat keeps the session alive, and detects a frozen member.
func (s *session) sendHeartbeat() {
	ctx, cancel := context.WithTimeout(s.lifeCtx, max(s.route.granted()/6, time.Second))
	defer cancel()
	_, _ = call(ctx, s.heartbeatUser, func() (any, error) {
		return nil, s.route.timed(func() error {
			_, _, err := s.conn.Exists(s.base)
			return ignore(err, zk.ErrNoAuth)
		}, func(l *link, sent time.Time) { l.touches.add(heartbeat{sent, time.Now()}, l.timeout) })
	})
}

// minTimeToProbe is the validity below which we reconnect without testing a second session first.
// On a busy server, waiting for that test is then the greater risk to the leases.
const minTimeToProbe = 2 * time.Second

// makeUpForHeartbeats replaces a link that has missed heartbeats, as in a stall or a suspension of the process,
// because a handshake proves a whole timeout at once. If there is no new link, it stops once new heartbeats prove
// enough. l may be nil.
func (s *session) makeUpForHeartbeats(l *link) {
	if l == nil {
		return
	}
	if s.route.lasts(time.Now()) < minTimeToProbe {
		l.cut()
		return
	}
	proven := time.Now().Add(s.route.granted() / reportsPerTimeout)
	s.route.supervisor.replace(l, s.members, func() bool { return time.Now().Before(proven) })
}

// write runs a request that goes through the leader and a quorum, and records the validity that this proves.
func (r *route) write(request func() error) error {
	return r.timed(request, func(l *link, sent time.Time) { r.aliveUntil = l.touches.prove(sent, l.timeout) })
}

// lasts returns how long after from the session is certain to be alive.
func (r *route) lasts(from time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Only the wall clock advances while the machine is suspended.
	return min(r.aliveUntil.Sub(from), r.aliveUntil.Round(0).Sub(from))
}
