package redisserver

import (
	"context"
	"errors"
)

// Failover promotes a replica by SENTINEL FAILOVER, and returns it once a majority names it. The old
// master remains a master for two seconds or more; Whole waits until it is a replica.
func (s *Sentinel) Failover(ctx context.Context) (*Server, error) {
	old, err := s.Master(ctx)
	if err != nil {
		return nil, err
	}
	leader, err := pollFor(ctx, "a sentinel to begin a failover", func() (*Server, error) {
		var errs error
		for _, sentinel := range s.sentinels {
			err := beginFailover(ctx, sentinel, old)
			if err == nil {
				return sentinel, nil
			}
			errs = errors.Join(errs, err)
		}
		return nil, errs
	})
	if err != nil {
		return nil, err
	}
	return pollFor(ctx, "a new master", func() (*Server, error) {
		// A sentinel gives up without a word if a replica is slow to answer.
		_ = beginFailover(ctx, leader, old)
		return s.checkMaster(ctx, old)
	})
}

// beginFailover has a sentinel replace old, unless it is busy with that or has done so.
func beginFailover(ctx context.Context, sentinel, old *Server) error {
	idle, err := countMembers(ctx, sentinel, "MASTER", map[string]string{"flags": "master", "port": old.port()})
	if err != nil {
		return err
	}
	if idle == 0 {
		return errors.New(sentinel.Addr() + " does not see " + old.Addr() + " as a sound master")
	}
	_, err = sentinel.Do(ctx, "SENTINEL", "FAILOVER", MasterName)
	return err
}

// Lag stops a master's writes from reaching its replicas, until Reconnect is called or the master
// restarts. The sentinels can still reach the master, so they promote a replica only if it fails.
func (s *Sentinel) Lag(ctx context.Context, master *Server) error {
	if _, err := master.Do(ctx, "ACL", "SETUSER", peerUser, "-psync", "-sync"); err != nil {
		return err
	}
	_, err := master.Do(ctx, "CLIENT", "KILL", "TYPE", "replica")
	return err
}

// CutOff disconnects a data server from the sentinels and its replicas, until Reconnect is called or
// the server restarts. Clients keep their connections and can open new ones. A master continues to
// serve them while the sentinels promote a replica. Use Successor to wait for that promotion.
func (s *Sentinel) CutOff(ctx context.Context, server *Server) error {
	return shutOutPeers(ctx, server)
}

// CutOffWith is like CutOff, but leaves one sentinel on the server's side of the partition. That
// sentinel does not learn of a failover, and continues to name the server. Reconnect does not reconnect
// the sentinel.
func (s *Sentinel) CutOffWith(ctx context.Context, server, sentinel *Server) error {
	// Sentinels tell each other the news through the data servers, and directly.
	const user = "testkit-cut-off"
	var errs error
	do := func(member *Server, command ...string) {
		_, err := member.Do(ctx, command...)
		errs = errors.Join(errs, err)
	}
	for _, each := range s.servers {
		do(each, "ACL", "SETUSER", user, "on", ">"+userPassword, "~*", "&*", "-@all")
	}
	do(server, "ACL", "SETUSER", user, "+@all")
	do(sentinel, "SENTINEL", "SET", MasterName, "auth-user", user)
	do(sentinel, "ACL", "SETUSER", "default", "-publish")
	return errors.Join(errs, s.CutOff(ctx, server))
}

// NeverDemote keeps the sentinels from making a server a replica. They still see it, and may promote it.
func (s *Sentinel) NeverDemote(ctx context.Context, server *Server) error {
	_, err := server.Do(ctx, "ACL", "SETUSER", peerUser, "-slaveof", "-replicaof")
	return err
}

// Reconnect undoes CutOff and Lag. Whole waits until a master that was replaced is a replica.
func (s *Sentinel) Reconnect(ctx context.Context, server *Server) error {
	return admitPeers(ctx, server)
}
