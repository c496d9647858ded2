package fault

import (
	"context"
	"fmt"
	"net"
	"strings"

	"example.com/redlock/internal/testkit/redisserver"
)

// Demote returns a fault that makes a server a replica of the address master. It does not wait for
// the master's data, and the server keeps its own if the master never answers.
func Demote(master string) func(context.Context, *redisserver.Server) error {
	return func(ctx context.Context, s *redisserver.Server) error {
		host, port, err := net.SplitHostPort(master)
		if err != nil {
			return err
		}
		return changeRole(ctx, s, "slave", "REPLICAOF", host, port)
	}
}

// Promote makes a replica a master.
func Promote(ctx context.Context, s *redisserver.Server) error {
	return changeRole(ctx, s, "master", "REPLICAOF", "NO", "ONE")
}

// changeRole sends a command, and expects INFO to report the role afterwards.
func changeRole(ctx context.Context, s *redisserver.Server, role string, command ...string) error {
	if _, err := s.Do(ctx, command...); err != nil {
		return err
	}
	info, err := s.Do(ctx, "INFO", "replication")
	if err == nil && !strings.Contains(fmt.Sprint(info), "role:"+role) {
		return missed(s, "does not have the role "+role)
	}
	return err
}
