package zookeeper

import (
	"context"
	"slices"
	"time"

	"github.com/go-zookeeper/zk"
)

// The leader ends a session one timeout after it has last heard of it. No answer tells when that
// was. A follower answers reads without the leader, and a deposed leader answers a sync. A write
// passes the leader and a quorum, but does not prolong the session there: a follower reports its
// sessions only when the leader pings it, twice a tick.
//
// A timeout has two ticks at least. So a write proves that the leader knows of the requests that
// the same member had answered a quarter of the timeout before. A heartbeat in each twelfth of the
// timeout makes such requests. That leaves two thirds of the timeout to rely on.
const (
	reportsPerTimeout    = 4
	heartbeatsPerTimeout = 12
)

// timeoutFor returns the session timeout of which ttl can be relied on.
func timeoutFor(ttl time.Duration) time.Duration { return ttl * 3 / 2 }

// reliable undoes timeoutFor.
func reliable(timeout time.Duration) time.Duration { return timeout * 2 / 3 }

// touches records when one member has heard of a session.
type touches struct {
	// known is a time at or after which the leader has heard of it. A handshake reaches the leader at once.
	known      time.Time
	heartbeats []heartbeat // the latest, oldest first
}

type heartbeat struct{ sent, answered time.Time }

// add records a heartbeat, and forgets those that are too old to prove anything.
func (t *touches) add(b heartbeat, timeout time.Duration) {
	t.heartbeats = slices.DeleteFunc(append(t.heartbeats, b), func(old heartbeat) bool { return b.sent.Sub(old.sent) > timeout })
}

// prove returns until when the session lives at least, given a write that was sent at a time.
func (t *touches) prove(sent time.Time, timeout time.Duration) time.Time {
	for len(t.heartbeats) > 0 && sent.Sub(t.heartbeats[0].answered) >= timeout/reportsPerTimeout {
		t.known = t.heartbeats[0].sent
		t.heartbeats = t.heartbeats[1:]
	}
	return t.known.Add(timeout)
}

// timed runs request. If that has succeeded without a change of link, it calls then, with route.mu and link.mu
// held.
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

// sendHeartbeat touches the session. It also finds out that a member is frozen.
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

// minTimeToProbe is the validity below which waiting for a second session on a busy server is more likely to cost the
// leases than giving up the connection is.
const minTimeToProbe = 2 * time.Second

// makeUpForHeartbeats replaces a link that has missed heartbeats, as in a stall or a pause of the process, because
// a handshake proves a whole timeout at once. If there is no new link, it stops once new heartbeats prove enough.
// l may be nil.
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

// write runs a request that passes the leader and a quorum, and records the validity that this proves.
func (r *route) write(request func() error) error {
	return r.timed(request, func(l *link, sent time.Time) { r.aliveUntil = l.touches.prove(sent, l.timeout) })
}

// lasts returns for how long from a time on the session is known to live.
func (r *route) lasts(from time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Only the wall clock goes on while the machine is suspended.
	return min(r.aliveUntil.Sub(from), r.aliveUntil.Round(0).Sub(from))
}
