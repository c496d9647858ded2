package zookeeper

import (
	"cmp"
	"context"
	"time"

	"github.com/go-zookeeper/zk"
)

// seat is one user of a session.
type seat struct {
	*session
	notify func()
	// room is for the seat's node, from before its create until it is known to be gone.
	room int
	// busy holds one while requests are under way, also when their caller has given up. So no
	// create that waits in the client can overtake its undo.
	busy    chan struct{}
	watched []string
}

func (s *session) newSeat(wake func()) *seat {
	return &seat{session: s, notify: wake, busy: make(chan struct{}, 1)}
}

// join keeps the session from being idle, until leave. It returns nil if the session has ended, or
// has no room for size bytes.
func (s *session) join(size int, wake func()) *seat {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ended() || s.size+size > sessionBytes {
		return nil
	}
	seat := s.newSeat(wake)
	seat.room = size
	s.size += size
	s.seats[seat] = true
	return seat
}

func (s *seat) leave() {
	s.listen()
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.seats, s)
	s.size -= s.room
	s.lastUsed = time.Now()
}

// listen has the seat woken for these paths, and for no others. A Get then sets the watch.
func (s *seat) listen(paths ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, path := range s.watched {
		if delete(s.watchers[path], s); len(s.watchers[path]) == 0 {
			delete(s.watchers, path)
		}
	}
	s.watched = paths
	for _, path := range paths {
		if s.watchers[path] == nil {
			s.watchers[path] = map[*seat]bool{}
		}
		s.watchers[path][s] = true
	}
}

// frozenAfter is how long a member must have been silent for a caller that gives up to leave it.
const frozenAfter = 900 * time.Millisecond

// call runs requests of the client, which knows no context, and waits for them until ctx ends.
func call[T any](ctx context.Context, s *seat, requests func() (T, error)) (none T, _ error) {
	if err := s.route.await(ctx); err != nil {
		return none, s.explain(err)
	}
	var result T
	refused := s.route.nextRefusal()
	done, begun := make(chan error, 1), time.Now()
	for turn := s.busy; ; turn = nil {
		select {
		case turn <- struct{}{}:
			go func() {
				err := s.logIn()
				if err == nil {
					result, err = requests()
				}
				<-s.busy
				done <- err
			}()
		case err := <-done:
			return result, s.explain(err)
		case <-refused: // a request that has just missed the link waits in the client until there is another
			return none, s.explain(cmp.Or(s.route.refusal(), zk.ErrConnectionClosed))
		case <-ctx.Done():
			if l := s.route.current(); l != nil && time.Since(begun) >= frozenAfter {
				l.cutIfSilent(begun)
			}
			return none, cmp.Or(s.route.refusal(), ctx.Err())
		}
	}
}
