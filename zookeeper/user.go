package zookeeper

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"
)

// sessionUser is one user of a session: a place, the heartbeat, or an administrative request.
type sessionUser struct {
	*session
	notify func()
	// room is the part of sessionBytes that is reserved for the user's node for as long as it may exist.
	room int
	// busy is a lock that is held while requests are in flight, even if their caller has given up.
	// So a create that waits in the client cannot overtake its undo.
	busy    chan struct{}
	watched []string
	// deadline is when the user's lease ends unless it is renewed. It is nil if the user has never held one.
	deadline atomic.Pointer[time.Time]
}

func (s *session) newUser(wake func()) *sessionUser {
	return &sessionUser{session: s, notify: wake, busy: make(chan struct{}, 1)}
}

// addUser adds a user, which keeps the session from being idle until it leaves. It returns nil if the session has
// ended, or has no room for size bytes.
func (s *session) addUser(size int, wake func()) *sessionUser {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended() || s.size+size > sessionBytes {
		return nil
	}
	user := s.newUser(wake)
	user.room = size
	s.size += size
	s.users[user] = true
	return user
}

func (s *sessionUser) leave() {
	s.listen()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.users, s)
	s.size -= s.room
	s.lastUsed = time.Now()
}

// listen makes events on these paths wake the user, and no others. A Get then sets the watch.
func (s *sessionUser) listen(paths ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, path := range s.watched {
		delete(s.watchers[path], s)
		if len(s.watchers[path]) == 0 {
			delete(s.watchers, path)
		}
	}
	s.watched = paths
	for _, path := range paths {
		if s.watchers[path] == nil {
			s.watchers[path] = map[*sessionUser]bool{}
		}
		s.watchers[path][s] = true
	}
}

// frozenAfter is how long a member must be silent before a caller's timeout starts a search for another.
const frozenAfter = 900 * time.Millisecond

// call runs requests of the client, which does not support contexts, and waits for them until ctx ends.
func call[T any](ctx context.Context, s *sessionUser, requests func() (T, error)) (none T, _ error) {
	if err := s.route.await(ctx); err != nil {
		return none, s.translate(err)
	}
	var result T
	refused := s.route.nextRefusal()
	done, begun := make(chan error, 1), time.Now()
	busy := s.busy
	for {
		select {
		case busy <- struct{}{}:
			busy = nil // the requests run only once
			go func() {
				err := s.withLogin(func() (err error) {
					result, err = requests()
					return err
				})
				<-s.busy
				done <- err
			}()
		case err := <-done:
			return result, s.translate(err)
		case <-refused: // the client would hold a request made just after a disconnect until it reconnects
			return none, s.translate(cmp.Or(s.route.refusal(), zk.ErrConnectionClosed))
		case <-ctx.Done():
			if time.Since(begun) >= frozenAfter {
				s.leaveIfSilent(begun)
			}
			return none, cmp.Or(s.route.refusal(), ctx.Err())
		}
	}
}
