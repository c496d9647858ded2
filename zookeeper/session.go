package zookeeper

import (
	"context"
	"errors"
	"io"
	"log"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-zookeeper/zk"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/wait"
)

const (
	// idleTimeout is how long an unused session is kept.
	idleTimeout = 30 * time.Second
	// closeSessionTimeout is how long a member has to confirm the end of a session.
	closeSessionTimeout = 250 * time.Millisecond
)

var errExpired = errors.New("the session has expired")

// session is exactly one ZooKeeper session, and is never re-established. So it owns every node that it created.
type session struct {
	*ensemble
	ttl           time.Duration // the longest lease TTL that it serves
	conn          *zk.Conn
	events        <-chan zk.Event // closed when the client's goroutines have ended
	route         *route
	parked        chan struct{} // see route.park
	workers       chan struct{} // a semaphore for the goroutines of parallel
	heartbeatUser *sessionUser  // sends the heartbeats, and does not keep the session from being idle
	checks        *batch[*zk.CheckVersionRequest]
	deletes       *batch[*zk.DeleteRequest]
	queues        *driver.QueueReader[queue]
	lifeCtx       context.Context
	end           context.CancelCauseFunc

	verification verification
	hasAccess    atomic.Bool // see checkAccess

	identities identities
	// acl replaces that of the ensemble, because the first login may come from an Authenticator.
	acl []zk.ACL

	mu       sync.Mutex // guards what follows, and sessionUser.watched
	users    map[*sessionUser]bool
	size     int                              // of all users, at most sessionBytes
	watchers map[string]map[*sessionUser]bool // by path
	lastUsed time.Time
	anchored time.Time // when anchorACL last ran
}

// newSession begins to connect. The caller must call run.
func newSession(ctx context.Context, e *ensemble, members []string, ttl time.Duration, supervisor supervisor) (s *session, err error) {
	timeout := timeoutFor(ttl)
	s = &session{
		ensemble: e, acl: e.acl, ttl: ttl, parked: make(chan struct{}), users: map[*sessionUser]bool{}, watchers: map[string]map[*sessionUser]bool{},
		workers: make(chan struct{}, fanOut), lastUsed: time.Now(),
	}
	s.lifeCtx, s.end = context.WithCancelCause(ctx)
	s.heartbeatUser = s.newUser(nil)
	s.checks = newBatch(s.lifeCtx, checksAtOnce, s.sendChecks)
	s.deletes = newBatch(s.lifeCtx, deletesAtOnce, s.sendDeletes)
	s.queues = driver.NewQueueReader(func(_ context.Context, dir string) (queue, error) { return s.readQueue(dir) })
	s.route = &route{
		ensemble: e, lifeCtx: s.lifeCtx, park: sync.OnceFunc(func() { close(s.parked) }), settled: make(chan struct{}),
		refused: make(chan struct{}), lastUp: time.Now(), timeout: timeout, supervisor: supervisor,
		spacing: s.linkSpacing, series: map[string]linkSeries{},
	}
	s.conn, s.events, err = zk.Connect(members, timeout, zk.WithHostProvider(s.route), zk.WithDialer(s.route.dial),
		zk.WithEventCallback(s.handleEvent), zk.WithLogger(log.New(io.Discard, "", 0)))
	return s, err
}

// run keeps the session until it ends, and then closes the client.
func (s *session) run() {
	_ = s.route.await(s.lifeCtx) // the heartbeat interval depends on the server's timeout
	for wait.Sleep(s.lifeCtx, min(s.route.granted()/heartbeatsPerTimeout, idleTimeout)) {
		s.sendHeartbeat()
		s.endIfUnused(idleTimeout)
	}
	// An orderly close removes the session's nodes at once, while their holders may still act. So a session
	// that has users is only disconnected, and left to expire.
	users := s.wake("")
	if users == 0 && s.connected() {
		defer time.AfterFunc(closeSessionTimeout, s.route.cut).Stop()
	} else {
		s.route.cut()
		<-s.parked
	}
	s.conn.Close()
	for range s.events {
	}
}

func (s *session) ended() bool { return s.lifeCtx.Err() != nil }

func (s *session) connected() bool { return s.route.current() != nil }

func (s *session) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.users) == 0
}

// endIfUnused ends a session that has been unused for idle, or that no member accepts any more.
func (s *session) endIfUnused(idle time.Duration) {
	unreachable := s.route.unreachableForLong()
	s.mu.Lock()
	defer s.mu.Unlock()
	unused := len(s.users) == 0 && time.Since(s.lastUsed) >= idle
	if unreachable || unused {
		s.end(errExpired)
	}
}

// handleEvent handles an event of the client. It runs in the client's goroutines.
func (s *session) handleEvent(e zk.Event) {
	switch {
	case e.Type != zk.EventSession:
		s.wake(e.Path)
	case e.State == zk.StateExpired:
		s.end(errExpired)
	case e.State == zk.StateDisconnected:
		wasUp := s.route.disconnected()
		if wasUp {
			s.wake("") // watches end with their link
		}
	}
}

// wake wakes the users that watch path, or all users if path is empty. It returns their number.
func (s *session) wake(path string) int {
	s.mu.Lock()
	set := s.users
	if path != "" {
		set = s.watchers[path]
	}
	users := slices.Collect(maps.Keys(set))
	s.mu.Unlock()
	for _, user := range users {
		user.notify()
	}
	return len(users)
}
