// Package embedded runs Redis nodes inside this process, for "redlock run --demo" and "redlock up" on a machine
// without Redis.
//
// It is based on miniredis, and adds what a lock needs: the INFO sections that identify a server, an
// adjustable clock that controls when keys expire, and restarts that change the run_id and empty the
// script cache.
package embedded

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
)

// Options configures a server. The zero value is a server on a free port.
type Options struct {
	Port int // on the loopback interface; 0 selects a free port
}

// Server is an embedded node. Its methods may be called from any goroutine.
type Server struct {
	clock    clock
	listener net.Listener
	accepts  sync.WaitGroup

	mu     sync.Mutex // guards the fields below
	redis  *miniredis.Miniredis
	runID  string
	closed bool
}

// Start starts an empty server. Call Close to stop it.
func Start(o Options) (*Server, error) {
	l, err := net.Listen("tcp", "127.0.0.1:"+strconv.Itoa(o.Port))
	if err != nil {
		return nil, fmt.Errorf("embedded: start: %w", err)
	}
	s := &Server{listener: l}
	s.clock.now = time.Now
	if err := s.begin(newRedis(&s.clock)); err != nil {
		_ = l.Close()
		return nil, err
	}
	s.accepts.Go(s.accept)
	return s, nil
}

// Addr returns host:port.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// URL returns the address in the form that redlock.Open takes.
func (s *Server) URL() string { return "redis://" + s.Addr() }

// RunID returns the run_id that INFO reports, which changes with each start.
func (s *Server) RunID() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.runID
}

// Data returns database 0 as of the server's current time. Reading it is much faster than sending
// commands.
func (s *Server) Data() *miniredis.RedisDB {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock.tell(s.redis)
	return s.redis.DB(0)
}

// Now returns the time on the server's clock.
func (s *Server) Now() time.Time {
	s.clock.mu.Lock()
	defer s.clock.mu.Unlock()
	return s.clock.now()
}

// SetTime moves the server's clock to t and stops it there. As on a real server
// whose clock is set, keys expire at the time of day that was fixed when they
// were written: earlier when the clock jumps forward, later when it jumps back.
func (s *Server) SetTime(t time.Time) {
	s.setClock(func() time.Time { return t })
}

// SetOffset makes the server's clock run d ahead of this process's clock. Keys expire as described at
// SetTime. An offset of zero undoes all changes to the clock.
func (s *Server) SetOffset(d time.Duration) {
	s.setClock(func() time.Time { return time.Now().Add(d) })
}

func (s *Server) setClock(now func() time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock.set(s.redis, now)
}

// Restart closes all connections and restarts the server on the same port, with a new run_id and an
// empty script cache. If keep is true, the data survives, as on a server that persists every write.
// Restart returns an error after Close.
func (s *Server) Restart(keep bool) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return fmt.Errorf("embedded: restart of %s: it was closed", s.Addr())
	}
	s.redis.Close()
	redis := s.redis
	if !keep {
		redis = newRedis(&s.clock)
	}
	return s.begin(redis)
}

// Close closes all connections and stops the server. It is safe to call more than once.
func (s *Server) Close() error {
	_ = s.listener.Close() // it fails only if it is closed already
	s.accepts.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.redis.Close()
	return nil
}

func newRedis(c *clock) *miniredis.Miniredis {
	redis := miniredis.NewMiniRedis()
	redis.SetTime(c.now()) // first: the ticks of ClockTTL count from here
	redis.ClockTTL(true)
	return redis
}

// begin makes redis the instance that serves new connections.
func (s *Server) begin(redis *miniredis.Miniredis) error {
	s.redis, s.runID = redis, randomHex()
	seed, err := redis.Dial() // starts the server without a listener
	if err != nil {
		return fmt.Errorf("embedded: start: %w", err)
	}
	_ = seed.Close()

	srv := redis.Server()
	srv.SetPreHook((&hook{redis: redis, clock: &s.clock, info: info(s.runID)}).run)
	flush := []string{"SCRIPT", "FLUSH"} // data may persist, scripts never do
	srv.Dispatch(server.NewPeer(bufio.NewWriter(io.Discard)), flush)
	return nil
}

// accept serves connections until the listener is closed. Miniredis's own listener would serve them before the hook
// is in place.
func (s *Server) accept() {
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.mu.Lock() // miniredis must see no new connection during a restart
		s.redis.Server().ServeConn(conn)
		s.mu.Unlock()
	}
}
