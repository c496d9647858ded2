package zookeeper

import (
	"context"
	"errors"
	"io"
	"log"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/go-zookeeper/zk"
)

const (
	// idleLimit is how long a session that nobody uses is kept.
	idleLimit = 30 * time.Second
	// goodbyeLimit is how long a member has to confirm the end of a session.
	goodbyeLimit = 250 * time.Millisecond
)

var errExpired = errors.New("the session has expired")

// session is one session of ZooKeeper, and never a second. So a node that it has created is its own.
type session struct {
	*ensemble
	ttl     time.Duration // the longest that it is meant for
	conn    *zk.Conn
	events  <-chan zk.Event // closed when the client's goroutines have ended
	route   *route
	parked  chan struct{} // see route.park
	lanes   chan struct{} // holds one for each goroutine of sideBySide
	pulse   *seat         // of the beats, which are no use of the session
	checks  *batch[*zk.CheckVersionRequest]
	deletes *batch[*zk.DeleteRequest]
	life    context.Context
	end     context.CancelCauseFunc

	unity unity

	loginMu  sync.Mutex // guards loggedIn, and is held during the login
	loggedIn bool

	mu       sync.Mutex // guards what follows, and seat.watched
	seats    map[*seat]bool
	size     int                       // of all seats, at most sessionBytes
	watchers map[string]map[*seat]bool // by path
	lastUsed time.Time
}

// newSession begins to connect. The caller must call run.
func newSession(ctx context.Context, e *ensemble, members []string, ttl time.Duration) (s *session, err error) {
	timeout := timeoutFor(ttl)
	s = &session{
		ensemble: e, ttl: ttl, parked: make(chan struct{}), seats: map[*seat]bool{}, watchers: map[string]map[*seat]bool{},
		lanes: make(chan struct{}, fanOut), lastUsed: time.Now(),
	}
	s.life, s.end = context.WithCancelCause(ctx)
	s.pulse = s.newSeat(nil)
	s.checks = newBatch(s.life, checksAtOnce, s.sendChecks)
	s.deletes = newBatch(s.life, deletesAtOnce, s.sendDeletes)
	s.route = &route{
		ensemble: e, life: s.life, park: sync.OnceFunc(func() { close(s.parked) }), settled: make(chan struct{}),
		refused: make(chan struct{}), lastUp: time.Now(), timeout: timeout,
	}
	s.conn, s.events, err = zk.Connect(members, timeout, zk.WithHostProvider(s.route), zk.WithDialer(s.route.dial),
		zk.WithEventCallback(s.hear), zk.WithLogger(log.New(io.Discard, "", 0)))
	return s, err
}

// run keeps the session until it ends, and then closes the client.
func (s *session) run() {
	_ = s.route.await(s.life) // the pace depends on the server's timeout
	for sleep(s.life, min(s.route.granted()/beatsPerTimeout, idleLimit)) {
		s.beat()
		s.retire(idleLimit)
	}
	// A goodbye removes the session's nodes at once, while their holders may still act.
	if s.wake("") == 0 && s.connected() {
		defer time.AfterFunc(goodbyeLimit, s.route.cut).Stop()
	} else {
		s.route.cut()
		<-s.parked
	}
	s.conn.Close()
	for range s.events {
	}
}

func (s *session) ended() bool { return s.life.Err() != nil }

func (s *session) connected() bool { return s.route.current() != nil }

func (s *session) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.seats) == 0
}

// retire ends a session that has been idle for a time, or that no member takes.
func (s *session) retire(idle time.Duration) {
	hopeless := s.route.hopeless()
	s.mu.Lock()
	defer s.mu.Unlock()
	if hopeless || len(s.seats) == 0 && time.Since(s.lastUsed) >= idle {
		s.end(errExpired)
	}
}

// hear runs in the client's goroutines.
func (s *session) hear(e zk.Event) {
	switch {
	case e.Type != zk.EventSession:
		s.wake(e.Path)
	case e.State == zk.StateExpired:
		s.end(errExpired)
	case e.State == zk.StateDisconnected && s.route.disconnected():
		s.wake("") // watches end with their link
	}
}

// wake wakes those who watch a path, or all if it is empty. It returns how many they are.
func (s *session) wake(path string) int {
	s.mu.Lock()
	set := s.seats
	if path != "" {
		set = s.watchers[path]
	}
	seats := slices.Collect(maps.Keys(set))
	s.mu.Unlock()
	for _, seat := range seats {
		seat.notify()
	}
	return len(seats)
}

// logIn sends the credentials once. The client repeats them on each new link.
func (s *session) logIn() (err error) {
	s.loginMu.Lock()
	defer s.loginMu.Unlock()
	if s.login != "" && !s.loggedIn {
		err = s.conn.AddAuth("digest", []byte(s.login))
		s.loggedIn = err == nil
	}
	return err
}
