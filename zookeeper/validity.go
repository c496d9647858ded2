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
// the same member had answered a quarter of the timeout before. A beat in each twelfth of the
// timeout makes such requests. That leaves two thirds of the timeout to rely on.
const (
	reportsPerTimeout = 4
	beatsPerTimeout   = 12
)

// timeoutFor returns the session timeout of which ttl can be relied on.
func timeoutFor(ttl time.Duration) time.Duration { return ttl * 3 / 2 }

// reliable undoes timeoutFor.
func reliable(timeout time.Duration) time.Duration { return timeout * 2 / 3 }

// touches says when one member has heard of a session.
type touches struct {
	// known is a time at or after which the leader has heard of it. A handshake reaches the leader at once.
	known time.Time
	beats []beat // the latest, oldest first
}

type beat struct{ sent, answered time.Time }

// add forgets the beats that are too old to prove anything.
func (t *touches) add(b beat, timeout time.Duration) {
	t.beats = slices.DeleteFunc(append(t.beats, b), func(old beat) bool { return b.sent.Sub(old.sent) > timeout })
}

// prove returns until when the session lives at least, given a write that was sent at a time.
func (t *touches) prove(sent time.Time, timeout time.Duration) time.Time {
	for len(t.beats) > 0 && sent.Sub(t.beats[0].answered) >= timeout/reportsPerTimeout {
		t.known, t.beats = t.beats[0].sent, t.beats[1:]
	}
	return t.known.Add(timeout)
}

// timed runs a request. If it has succeeded over one link, timed calls then, with route.mu and link.mu.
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

// beat touches the session. It also finds out that a member is frozen.
func (s *session) beat() {
	ctx, cancel := context.WithTimeout(s.life, max(s.route.granted()/6, time.Second))
	defer cancel()
	_, _ = call(ctx, s.pulse, func() (any, error) {
		return nil, s.route.timed(func() error {
			_, _, err := s.conn.Exists(s.base)
			return except(err, zk.ErrNoAuth)
		}, func(l *link, sent time.Time) { l.touches.add(beat{sent, time.Now()}, l.timeout) })
	})
}

// write runs a request that passes the leader and a quorum, and notes what that proves.
func (r *route) write(request func() error) error {
	return r.timed(request, func(l *link, sent time.Time) { r.safe = l.touches.prove(sent, l.timeout) })
}

// lasts returns for how long from a time on the session is known to live.
func (r *route) lasts(from time.Time) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Only the wall clock goes on while the machine is suspended.
	return min(r.safe.Sub(from), r.safe.Round(0).Sub(from))
}
