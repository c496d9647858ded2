package zookeeper

import (
	"context"
	"fmt"
	"slices"
	"time"

	"example.com/redlock/internal/shared/lockerr"
)

const (
	// sessionBytes bounds the paths of a session's nodes. The server logs the end of a session as
	// one record that lists them all. A server that cannot read such a record back never starts
	// again, and its limit is jute.maxbuffer, by default 1 MiB, plus 1 KiB at least.
	sessionBytes = 512 << 10
	// maxSessions bounds the sessions of a store. A server accepts 60 from one host by default.
	maxSessions = 16
	// fewSessions is how many sessions are kept even if idle, and how many TTLs get their own session.
	fewSessions = 8
	// adminTTL is the TTL of a session that is started for requests that hold no lock.
	adminTTL = 10 * time.Second
)

var errFull = fmt.Errorf("%w: all %d sessions of this Locker are full or have other TTLs: hold fewer leases, or use fewer TTLs",
	lockerr.ErrOverloaded, maxSessions)

// recordSize returns the bytes that a node adds to the record of its session's end: a length, the path, and the
// sequence number with a minus.
func recordSize(dir, prefix string) int { return 4 + len(dir) + 1 + len(prefix) + 11 }

// useSession returns a user with room for size bytes in a session for the TTL. It starts a session if none fits. The
// caller must call leave.
func (s *store) useSession(ttl time.Duration, size int, wake func()) (*sessionUser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ttl = (ttl + time.Second - 1).Truncate(time.Second)
	if user := s.addUserWhere(size, wake, func(z *session) bool { return z.ttl == ttl }); user != nil {
		return user, nil
	}
	ttl = s.roundUpTTL(ttl)
	if user := s.addUserWhere(size, wake, func(z *session) bool { return z.ttl == ttl }); user != nil {
		return user, nil
	}
	if len(s.sessions) >= fewSessions {
		for _, z := range s.sessions {
			z.endIfUnused(0)
		}
	}
	s.sessions = slices.DeleteFunc(s.sessions, (*session).ended)
	if len(s.sessions) >= maxSessions {
		return nil, errFull
	}
	user, err := s.startSession(s.members, ttl, &poolSupervisor{store: s}, size, wake)
	if err == nil {
		s.sessions = append(s.sessions, user.session)
		s.running.Go(func() { s.watchForDataLoss(user.session) })
	}
	return user, err
}

// useAnySession returns a user of any session, for requests that create nothing. They need no session of their own.
// If none is connected, it uses the session for ttl.
func (s *store) useAnySession(ttl time.Duration) (*sessionUser, error) {
	if user := s.borrowSession((*session).connected); user != nil {
		return user, nil
	}
	user, err := s.useSession(ttl, 0, func() {})
	if err != nil {
		if user := s.borrowSession(func(*session) bool { return true }); user != nil {
			return user, nil
		}
	}
	return user, err
}

// borrowSession adds a user to a suitable running session without reserving room, or returns nil.
func (s *store) borrowSession(suits func(*session) bool) *sessionUser {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.addUserWhere(0, func() {}, suits)
}

// addUserWhere adds a user to the first suitable session that has room, or returns nil. mu is held.
func (s *store) addUserWhere(size int, wake func(), suits func(*session) bool) *sessionUser {
	for _, z := range s.sessions {
		if !suits(z) {
			continue
		}
		if user := z.addUser(size, wake); user != nil {
			return user
		}
	}
	return nil
}

// roundUpTTL rounds a further TTL up to a power of two seconds once many are in use, so that they share
// sessions. A longer session only makes a dead holder block for longer. mu is held.
func (s *store) roundUpTTL(ttl time.Duration) time.Duration {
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

// startSession starts a session, and returns its first user. mu is held.
func (s *store) startSession(members []string, ttl time.Duration, supervisor supervisor, size int, wake func()) (*sessionUser, error) {
	if s.lifeCtx.Err() != nil {
		return nil, lockerr.ErrClosed
	}
	z, err := newSession(s.lifeCtx, s.ensemble, members, ttl, supervisor)
	if err != nil {
		return nil, err
	}
	user := z.addUser(size, wake)
	s.running.Go(z.run)
	return user, nil
}

// withOwnSession runs requests in a session of their own, which is not in the pool and ends with them.
func withOwnSession[T any](ctx context.Context, s *store, members []string, ttl time.Duration, requests func(*session) (T, error)) (none T, _ error) {
	user, err := s.startOwnSession(members, ttl)
	if err != nil {
		return none, err
	}
	defer user.endOwnSession()
	return call(ctx, user, func() (T, error) { return requests(user.session) })
}

// startOwnSession starts a session that is not in the pool. The caller must call endOwnSession.
func (s *store) startOwnSession(members []string, ttl time.Duration) (*sessionUser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.startSession(members, ttl, briefSupervisor{}, 0, func() {})
}

func (s *sessionUser) endOwnSession() {
	s.leave()
	s.end(lockerr.ErrClosed)
}
