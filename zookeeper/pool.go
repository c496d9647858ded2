package zookeeper

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/backend"
)

const (
	// sessionBytes bounds the paths of a session's nodes. The end of a session is one record of the
	// log with all of them. A server that cannot read such a record back never starts again, and its
	// limit is jute.maxbuffer, by default 1 MiB, plus 1 KiB at least.
	sessionBytes = 512 << 10
	// maxSessions bounds the sessions of a store. A server takes 60 from one host by default.
	maxSessions = 16
	// fewSessions is how many are kept although they are idle, and how many TTLs get their own.
	fewSessions = 8
	// operatorTTL chooses the session of requests that hold nothing, if there is no other.
	operatorTTL = 10 * time.Second
)

var errFull = fmt.Errorf("%w: all %d sessions of this Locker are full or have other TTLs: hold fewer leases, or use shorter names or fewer TTLs",
	backend.ErrOverloaded, maxSessions)

// recordSize is what a node adds to the record of its session's end: a length, the path, and the
// sequence number with a minus.
func recordSize(dir, prefix string) int { return 4 + len(dir) + 1 + len(prefix) + 11 }

// join returns a seat with room for size bytes in a session for the TTL. The caller must leave it.
func (s *store) join(ttl time.Duration, size int, wake func()) (*seat, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ttl = (ttl + time.Second - 1).Truncate(time.Second)
	if seat := s.findSeat(size, wake, func(z *session) bool { return z.ttl == ttl }); seat != nil {
		return seat, nil
	}
	ttl = s.coarsen(ttl)
	if seat := s.findSeat(size, wake, func(z *session) bool { return z.ttl == ttl }); seat != nil {
		return seat, nil
	}
	if len(s.sessions) >= fewSessions {
		for _, z := range s.sessions {
			z.retire(0)
		}
	}
	s.sessions = slices.DeleteFunc(s.sessions, (*session).ended)
	if len(s.sessions) >= maxSessions {
		return nil, errFull
	}
	seat, err := s.launch(s.members, ttl, size, wake)
	if err == nil {
		s.sessions = append(s.sessions, seat.session)
	}
	return seat, err
}

// joinAny returns a seat for requests that create nothing. They need no session of their own.
func (s *store) joinAny() (*seat, error) {
	if seat := s.borrow((*session).connected); seat != nil {
		return seat, nil
	}
	seat, err := s.join(operatorTTL, 0, func() {})
	if err != nil {
		if seat := s.borrow(func(*session) bool { return true }); seat != nil {
			return seat, nil
		}
	}
	return seat, err
}

// borrow returns a seat without room in a session that suits, or nil.
func (s *store) borrow(suits func(*session) bool) *seat {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.findSeat(0, func() {}, suits)
}

// findSeat returns nil if no session suits and has room. mu is held.
func (s *store) findSeat(size int, wake func(), suits func(*session) bool) *seat {
	for _, z := range s.sessions {
		if !suits(z) {
			continue
		}
		if seat := z.join(size, wake); seat != nil {
			return seat
		}
	}
	return nil
}

// coarsen rounds a further TTL up to a power of two seconds once many are in use, so that they share
// sessions. A longer session only makes a dead holder block for longer. mu is held.
func (s *store) coarsen(ttl time.Duration) time.Duration {
	inUse := map[time.Duration]bool{}
	for _, z := range s.sessions {
		if !z.ended() && !z.idle() {
			inUse[z.ttl] = true
		}
	}
	if inUse[ttl] || len(inUse) < fewSessions {
		return ttl
	}
	coarse := time.Second
	for coarse < ttl {
		coarse *= 2
	}
	return coarse
}

// launch starts a session, and returns its first seat. mu is held.
func (s *store) launch(members []string, ttl time.Duration, size int, wake func()) (*seat, error) {
	if s.life.Err() != nil {
		return nil, backend.ErrClosed
	}
	z, err := newSession(s.life, s.ensemble, members, ttl)
	if err != nil {
		return nil, err
	}
	seat := z.join(size, wake)
	s.running.Go(z.run)
	return seat, nil
}

// visit runs requests in a session of their own, which is not in the pool and ends with them.
func visit[T any](ctx context.Context, s *store, members []string, ttl time.Duration, requests func(*session) (T, error)) (none T, _ error) {
	s.mu.Lock()
	seat, err := s.launch(members, ttl, 0, func() {})
	s.mu.Unlock()
	if err != nil {
		return none, err
	}
	defer seat.end(backend.ErrClosed)
	defer seat.leave()
	return call(ctx, seat, func() (T, error) { return requests(seat.session) })
}
