package redisnode

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"example.com/redlock/internal/shared/wait"
)

// errSeveralServers reports, for example, a service in front of several pods, a name with several
// addresses, or a pooler. Each of the servers would vote separately, so two clients could get the node's
// vote.
var errSeveralServers = errors.New("the address leads to several servers")

// errServerChanged ends the old connections when a new connection reaches a different server, as it does
// after a restart or a move. Only checkOneServer can tell whether there are several servers.
var errServerChanged = errors.New("the address leads to another server now")

// errAlsoReplica ends a connection to a replica if another connection has reached a master. A balancer includes
// replicas until its first health checks, or always if it has none, and that must not end the connections of holders.
var errAlsoReplica = errors.New("the address also leads to a replica")

// checkConnections is how many connections checkOneServer makes. If each reaches one of two servers at
// random, one check in 128 misses the second server. Replicas beside them make that likelier.
const checkConnections = 8

// connSet tracks the open connections of a node, which must all lead to the same server.
type connSet struct {
	mu   sync.Mutex // guards what follows
	live map[*connection]bool
	// several is true if connections have reached different servers, until checkOneServer finds only one.
	several bool
}

// addIfSameServer adds c if the other connections reach the same server. Between a master and a replica it keeps the
// master, and returns errAlsoReplica if c is the replica. If c reaches another master, it ends all connections and
// returns errServerChanged, because an old connection would cause every new one to be rejected.
func (s *connSet) addIfSameServer(c *connection) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other := range s.live {
		switch {
		case !differ(other.runID, c.runID), other.isReplica && c.isReplica:
		case c.isReplica:
			// There may also be a second master. Each connection in use checks that once, because the replica may stay.
			if other.inUse.Load() && !other.metReplica {
				other.metReplica = true
				s.several = true
			}
			return errAlsoReplica
		case other.isReplica && !other.inUse.Load(): // otherwise it may have been promoted since its login
			other.cancel(errAlsoReplica)
			delete(s.live, other)
		default:
			s.several = true
		}
	}
	if !s.several {
		s.live[c] = true
		return nil
	}
	for other := range s.live {
		other.cancel(errServerChanged)
	}
	clear(s.live)
	return errServerChanged
}

// add adds c without checking its server.
func (s *connSet) add(c *connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live[c] = true
}

// keepOnly ends the connections to any other address.
func (s *connSet) keepOnly(address string) {
	s.endIf(errWrongServer, func(c *connection) bool { return c.address != address })
}

func (s *connSet) endIf(why error, chosen func(*connection) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.live {
		if chosen(c) {
			c.cancel(why)
		}
	}
}

// remove records that c has ended.
func (s *connSet) remove(c *connection) {
	c.cancel(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.live, c)
}

func (s *connSet) hasSeveralServers() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.several
}

func (s *connSet) setSeveralServers(several bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.several = several
}

// connectToNode makes a connection to the same server as the node's other connections. If it reaches a
// different server, checkOneServer decides whether there are several or the server was replaced.
func (c *reconn) connectToNode(ctx context.Context, detectsProxy bool) (*connection, error) {
	if c.route != nil {
		return c.connectByRoute(ctx)
	}
	t := c.target
	t.detectsProxy, t.wasTwemproxy = detectsProxy, c.proxy() == twemproxy
	for {
		if c.conns.hasSeveralServers() {
			if _, err := c.checkOneServer(ctx); err != nil {
				c.conns.endIf(err, func(*connection) bool { return err == errSeveralServers })
				return nil, err
			}
		}
		conn, err := connect(ctx, t)
		if err != nil {
			return nil, err
		}
		c.probeBeforeLeaving(ctx, conn)
		conn.lifetime, conn.cancel = context.WithCancelCause(ctx)
		err = c.conns.addIfSameServer(conn)
		if err == nil {
			return conn, nil
		}
		conn.cancel(nil)
		conn.Close()
		if err != errServerChanged {
			return nil, err
		}
	}
}

// checkOneServer fails if the node's address leads to several masters. It checks only a fixed
// address, and not in best-effort mode.
func (n *Node) checkOneServer(ctx context.Context) (alsoReplica bool, err error) {
	c := n.conn
	if c.route != nil || c.target.bestEffort {
		return false, nil
	}
	taskCtx, end, err := c.track(ctx)
	if err != nil {
		return false, err
	}
	defer end()
	alsoReplica, err = c.checkOneServer(taskCtx)
	if interrupted := errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed); interrupted && ctx.Err() != nil {
		return false, ctx.Err() // to the connections, a timeout looks like a cancellation
	}
	return alsoReplica, err
}

// checkOneServer makes some connections at once, to see whether they reach several masters. It fails unless
// all of them could be made. A replica beside the master is only reported, because it has no vote.
func (c *reconn) checkOneServer(ctx context.Context) (alsoReplica bool, err error) {
	var sawReplica atomic.Bool
	var servers [checkConnections]string
	var errs [checkConnections]error
	wait.Parallel(checkConnections, checkConnections, func(i int) { servers[i], errs[i] = c.identify(ctx, &sawReplica) })
	if !slices.Contains(errs[:], nil) {
		return false, errs[0]
	}
	masters := make(map[string]bool)
	for i := range checkConnections {
		if errs[i] != nil { // a server near its client limit accepts only one at a time
			servers[i], errs[i] = c.identify(ctx, &sawReplica)
		}
		masters[servers[i]] = true
	}
	delete(masters, "") // a server without a run_id has no vote either
	if len(masters) > 1 {
		c.conns.setSeveralServers(true)
		return false, errSeveralServers
	}
	if err := cmp.Or(errs[:]...); err != nil {
		return false, err
	}
	c.conns.setSeveralServers(false)
	return sawReplica.Load() && len(masters) > 0, nil
}

// identify returns the run_id of the master that a new connection reaches, or "" if it finds only replicas.
func (c *reconn) identify(ctx context.Context, sawReplica *atomic.Bool) (string, error) {
	for range 3 { // otherwise replicas would make it much likelier that a second master is missed
		conn, err := connect(ctx, c.target)
		if err != nil {
			return "", err
		}
		conn.Close()
		if !conn.isReplica {
			return conn.runID, nil
		}
		sawReplica.Store(true)
	}
	return "", nil
}
