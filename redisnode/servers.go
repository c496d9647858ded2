package redisnode

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
)

// errSeveral: a service in front of several pods, a name with several addresses, or a
// pooler. Each server behind it would vote for itself, so two clients could get its vote.
var errSeveral = errors.New("redisnode: the address leads to several servers")

// errElsewhere ends the connections from before a restart or a move, which are found out by a
// new one. Whether there are several servers is known only after checkOneServer.
var errElsewhere = errors.New("redisnode: the address leads to another server now")

// checkConnections is how many connections are made to find that out. Where each reaches one of two
// servers at random, one check in 128 misses it.
const checkConnections = 8

// servers are those that the connections of a node reach.
type servers struct {
	mu   sync.Mutex // guards what follows
	live map[*connection]bool
	// several is true if they were different ones. It holds until checkOneServer finds one only.
	several bool
}

// enter records c, until it leaves. It reports whether all others reach the same server. If not,
// all end: an old one would else speak against every new one for as long as it lasts.
func (s *servers) enter(c *connection) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other := range s.live {
		bothKnown := other.server != "" && c.server != ""
		if bothKnown && other.server != c.server {
			s.several = true
		}
	}
	if !s.several {
		s.live[c] = true
		return true
	}
	for other := range s.live {
		other.end(errElsewhere)
	}
	clear(s.live)
	return false
}

// add records c, until it leaves.
func (s *servers) add(c *connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.live[c] = true
}

// keepOnly ends the connections to any other address.
func (s *servers) keepOnly(address string) {
	s.endIf(errWrongServer, func(c *connection) bool { return c.address != address })
}

// keepOnlyProcess ends the connections to a server with any other run_id.
func (s *servers) keepOnlyProcess(runID string) {
	s.endIf(errWrongServer, func(c *connection) bool { return c.server != runID })
}

func (s *servers) endAll(why error) {
	s.endIf(why, func(*connection) bool { return true })
}

func (s *servers) endIf(why error, chosen func(*connection) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.live {
		if chosen(c) {
			c.end(why)
		}
	}
}

// leave records that c has ended.
func (s *servers) leave(c *connection) {
	c.end(nil)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.live, c)
}

func (s *servers) differ() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.several
}

func (s *servers) set(several bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.several = several
}

// reach makes a connection that leads to the same server as the others. Where it does not,
// checkOneServer finds out at once whether there are several servers, or another one than before.
func (c *reconn) reach(ctx context.Context) (*connection, error) {
	if c.route != nil {
		return c.follow(ctx)
	}
	for {
		if c.servers.differ() {
			if err := c.checkOneServer(ctx); err != nil {
				return nil, err
			}
		}
		conn, err := connect(ctx, c.target)
		if err != nil {
			return nil, err
		}
		conn.life, conn.end = context.WithCancelCause(ctx)
		if c.servers.enter(conn) {
			return conn, nil
		}
		conn.end(nil)
		conn.Close()
	}
}

// checkOneServer fails if the node's address leads to several servers. It checks only a connection of
// our own to a fixed address, and not with best effort.
func (n *Node) checkOneServer(ctx context.Context) error {
	c, ours := n.conn.(*reconn)
	if !ours || c.route != nil || c.target.bestEffort {
		return nil
	}
	life, end, err := c.track(ctx)
	if err != nil {
		return err
	}
	defer end()
	err = c.checkOneServer(life)
	if interrupted := errors.Is(err, context.Canceled) || errors.Is(err, net.ErrClosed); interrupted && ctx.Err() != nil {
		return ctx.Err() // to the connections, a timeout looks like a cancellation
	}
	return err
}

// checkOneServer makes some connections at once, to see whether all reach the same server. It fails unless
// all of them could be made.
func (c *reconn) checkOneServer(ctx context.Context) error {
	var (
		servers [checkConnections]string
		errs    [checkConnections]error
		wg      sync.WaitGroup
	)
	for i := range checkConnections {
		wg.Go(func() { servers[i], errs[i] = c.identify(ctx) })
	}
	wg.Wait()
	if !slices.Contains(errs[:], nil) {
		return errs[0]
	}
	found := make(map[string]bool)
	for i := range checkConnections {
		if errs[i] != nil { // a server that is nearly full takes one at a time
			servers[i], errs[i] = c.identify(ctx)
		}
		found[servers[i]] = true
	}
	delete(found, "") // a server without a run_id has no vote
	if len(found) > 1 {
		c.servers.set(true)
		return errSeveral
	}
	if err := cmp.Or(errs[:]...); err != nil {
		return err
	}
	c.servers.set(false)
	return nil
}

// identify returns the server that a new connection reaches.
func (c *reconn) identify(ctx context.Context) (string, error) {
	conn, err := connect(ctx, c.target)
	if err != nil {
		return "", err
	}
	conn.Close()
	return conn.server, nil
}
