package redisnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock/internal/shared/login"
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

// unreachableAfter is how long one address of a name may ignore a dial. It leaves most of a hello's time for the hello.
const unreachableAfter = 500 * time.Millisecond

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
	// Connections that are made together share one lookup, so they would all reach the same address of a name.
	var ips []netip.Addr
	host, _, _ := net.SplitHostPort(c.target.Address)
	if c.target.Network == "tcp" && c.target.dial == nil && !hasIP(c.target.Address) { // a custom dialer resolves names in its own way
		ips, _ = c.target.dialer.tcp.Lookup(taskCtx, host) // the connections report a failure
	}
	alsoReplica, err = c.checkOneServer(taskCtx, ips...)
	if interrupted := errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed); interrupted && ctx.Err() != nil {
		return false, ctx.Err() // to the connections, a timeout looks like a cancellation
	}
	return alsoReplica, err
}

// checkOneServer makes some connections at once, and one more to each of ips, to see whether they reach several masters. It
// fails unless all of them could be made. A replica beside the master is only reported, because it has no vote.
func (c *reconn) checkOneServer(ctx context.Context, ips ...netip.Addr) (alsoReplica bool, err error) {
	var sawReplica atomic.Bool
	total := checkConnections + len(ips)
	servers, errs := make([]string, total), make([]error, total)
	try := func(i int) {
		if i < checkConnections {
			servers[i], errs[i] = identify(ctx, c.target, &sawReplica)
		} else {
			servers[i], errs[i] = identifyAt(ctx, c.target, ips[i-checkConnections], &sawReplica)
		}
	}
	wait.Parallel(total, total, try)
	if !slices.Contains(errs[:checkConnections], nil) {
		return false, errs[0]
	}
	masters := make(map[string]bool)
	for i, err := range errs {
		// A server near its client limit accepts only one at a time. An address that is silent would use up the hello's time.
		silent := i >= checkConnections && (errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded))
		if err != nil && !silent {
			try(i)
		}
		masters[servers[i]] = true
	}
	delete(masters, "") // a server without a run_id has no vote either
	if len(masters) > 1 {
		c.conns.setSeveralServers(true)
		return false, errSeveralServers
	}
	if err := cmp.Or(errs...); err != nil {
		return false, err
	}
	c.conns.setSeveralServers(false)
	return sawReplica.Load() && len(masters) > 0, nil
}

// identify returns the run_id of the master that a new connection reaches, or "" if it finds only replicas.
func identify(ctx context.Context, t target, sawReplica *atomic.Bool) (string, error) {
	for range 3 { // otherwise replicas would make it much likelier that a second master is missed
		conn, err := connect(ctx, t)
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

// identifyAt is identify for one address of t's name. TLS and the login still use the name. It is no error if the address takes
// no connections, which is common for one family of a dual-stack name.
func identifyAt(ctx context.Context, t target, ip netip.Addr, sawReplica *atomic.Bool) (string, error) {
	_, port, _ := net.SplitHostPort(t.Address)
	t.dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{Timeout: unreachableAfter}).DialContext(ctx, network, net.JoinHostPort(ip.String(), port))
	}
	t.logins = new(login.Caller) // a refusal at this address must not delay other logins
	runID, err := identify(ctx, t, sawReplica)
	if op, ok := errors.AsType[*net.OpError](err); err == nil || ok && op.Op == "dial" {
		return runID, nil
	}
	return "", fmt.Errorf("at %s: %w", ip, err)
}
