// Package fault makes a real Redis server lose data, change its role or misread the time.
//
// A fault that silently fails to happen would make any lock look safe, so each function verifies its
// fault on the server, and returns ErrMissed if the server was not affected. Faults that any process
// or connection can suffer are methods of setup.Server and faultproxy.Proxy.
package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/setup"
)

// ErrMissed reports that a fault did not happen.
var ErrMissed = errors.New("the fault was not injected")

func missed(s *redisserver.Server, what string) error {
	return fmt.Errorf("%w: %s %s", ErrMissed, s.Addr(), what)
}

// Flush deletes all keys.
func Flush(ctx context.Context, s *redisserver.Server) error {
	// A script counts the keys before any client can write a new one.
	left, err := s.Do(ctx, "EVAL", "redis.call('FLUSHALL') return redis.call('DBSIZE')", "0")
	if err == nil && left != int64(0) {
		return missed(s, "still has keys")
	}
	return err
}

// marker is a key that shows which data a server has after a restart. The key of a lock cannot show
// that, because a renewal may put it back at once.
const marker = "fault:marker"

// RestartEmpty kills a server and starts it again. The server must not persist its data.
func RestartEmpty(ctx context.Context, s *redisserver.Server) error {
	return crash(ctx, s, nil)
}

// crash changes the marker, kills and restarts the server, and expects the marker to be want.
func crash(ctx context.Context, s *redisserver.Server, want any) error {
	if _, err := s.Do(ctx, "SET", marker, "latest"); err != nil {
		return err
	}
	if err := errors.Join(s.Kill(), s.Restart(ctx)); err != nil {
		return err
	}
	got, err := s.Do(ctx, "GETDEL", marker)
	if err == nil && got != want {
		return missed(s, fmt.Sprintf("has restarted with the marker %v instead of %v", got, want))
	}
	return err
}

// Snapshot saves the data of a server. restore kills the server and starts it from that snapshot.
// Later restarts are empty again.
func Snapshot(ctx context.Context, s *redisserver.Server) (restore func(context.Context) error, err error) {
	dir, err := Setting(ctx, s, "dir")
	if err != nil {
		return nil, err
	}
	if _, err := s.Do(ctx, "SET", marker, "saved"); err != nil {
		return nil, err
	}
	if _, err := s.Do(ctx, "SAVE"); err != nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		// A server that answers has loaded the file.
		return errors.Join(crash(ctx, s, "saved"), os.Remove(filepath.Join(dir, "dump.rdb")))
	}, nil
}

// Setting returns the value of a configuration parameter.
func Setting(ctx context.Context, s *redisserver.Server, name string) (string, error) {
	reply, err := s.Do(ctx, "CONFIG", "GET", name)
	pair, _ := reply.([]any)
	if len(pair) != 2 {
		return "", errors.Join(fmt.Errorf("%s does not report its setting %s", s.Addr(), name), err)
	}
	return fmt.Sprint(pair[1]), nil
}

// JumpClock moves the clock of a node from setup.StartRedisWithClocks, backwards if d is negative.
func JumpClock(ctx context.Context, n *setup.Node, d time.Duration) error {
	n.Clock.Jump(d)
	earliest := n.Clock.Now().Unix()
	reply, err := n.Redis.Do(ctx, "TIME")
	if err != nil {
		return err
	}
	seconds, err := strconv.ParseInt(fmt.Sprint(reply.([]any)[0]), 10, 64)
	if err == nil && (seconds < earliest || seconds > n.Clock.Now().Unix()) {
		return missed(n.Redis, "does not show the time of its clock")
	}
	return err
}
