package redisserver

import (
	"context"
	"fmt"
	"strconv"
)

func replicationArgs() []string {
	return append(userArgs(peerUser),
		"--masteruser", peerUser,
		"--masterauth", userPassword,
		"--repl-diskless-sync", "yes",
		"--repl-diskless-sync-delay", "0",
		// Otherwise a replica leaves a snapshot behind, and a restart would load it.
		"--repl-diskless-load", "swapdb",
	)
}

// checkInSync objects unless the replicas follow master and have all that it had at the call.
func checkInSync(ctx context.Context, master *Server, replicas []*Server) error {
	head, err := askFields(ctx, master, "INFO", "replication")
	if err != nil {
		return err
	}
	if head["role"] != "master" {
		return fmt.Errorf("%s is no master", master.Addr())
	}
	written, _ := strconv.ParseInt(head["master_repl_offset"], 10, 64)
	for _, replica := range replicas {
		info, err := askFields(ctx, replica, "INFO", "replication")
		if err != nil {
			return err
		}
		read, _ := strconv.ParseInt(info["slave_repl_offset"], 10, 64)
		if info["master_port"] != master.port() || info["master_link_status"] != "up" || read < written {
			return fmt.Errorf("%s is not in sync with %s", replica.Addr(), master.Addr())
		}
	}
	return nil
}

// shutOutPeers makes a server refuse every command of replicas and sentinels. Their user stays
// on: a sentinel that cannot log in goes on as the default user.
func shutOutPeers(ctx context.Context, s *Server) error { return setPeerRights(ctx, s, "-@all") }

func admitPeers(ctx context.Context, s *Server) error { return setPeerRights(ctx, s, "+@all") }

func setPeerRights(ctx context.Context, s *Server, rights string) error {
	_, err := s.Do(ctx, "ACL", "SETUSER", peerUser, rights)
	if err != nil {
		return err
	}
	// Rights are checked when a stream or a subscription begins, so both must begin anew.
	_, err = s.Do(ctx, "CLIENT", "KILL", "USER", peerUser)
	return err
}
