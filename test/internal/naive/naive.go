// Package naive, for Redlock's own tests, provides deliberately flawed locks, with which a test can
// prove that it detects a broken lock.
package naive

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// Locker is the minimal interface that a test needs from a lock.
type Locker interface {
	// Lock waits until it has acquired the named lock or ctx ends. Call unlock to release the lock.
	Lock(ctx context.Context, name string, ttl time.Duration) (unlock func(context.Context) error, err error)
}

// None locks nothing.
type None struct{}

// Lock succeeds immediately, even if another client holds the lock.
func (None) Lock(context.Context, string, time.Duration) (func(context.Context) error, error) {
	return func(context.Context) error { return nil }, nil
}

// SetNX acquires a lock with SET NX PX on one Redis server, and releases it with an unconditional DEL.
// A holder whose lease has expired therefore releases its successor's lock.
type SetNX struct {
	Addr string // host:port
}

// Lock retries every few milliseconds while the lock is held. ttl is measured in whole milliseconds,
// with a minimum of one.
func (s SetNX) Lock(ctx context.Context, name string, ttl time.Duration) (func(context.Context) error, error) {
	const backoff = 5 * time.Millisecond
	px := strconv.FormatInt(max(1, ttl.Milliseconds()), 10)
	for {
		reply, err := s.do(ctx, "SET", name, "locked", "NX", "PX", px)
		if err != nil {
			return nil, err
		}
		if reply == "+OK" {
			return func(ctx context.Context) error {
				_, err := s.do(ctx, "DEL", name)
				return err
			}, nil
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(backoff):
		}
	}
}

// do sends one command on a connection of its own and returns the first line of
// the reply.
func (s SetNX) do(ctx context.Context, command ...string) (string, error) {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "tcp", s.Addr)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		// The socket has the deadline of ctx, and its timer can fire first.
		return "", context.DeadlineExceeded
	}
	if err != nil {
		return "", fmt.Errorf("naive: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	request := fmt.Appendf(nil, "*%d\r\n", len(command))
	for _, arg := range command {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(arg), arg)
	}
	line := ""
	_, err = conn.Write(request)
	if err == nil {
		line, err = bufio.NewReader(conn).ReadString('\n')
	}
	switch {
	case ctx.Err() != nil:
		return "", ctx.Err()
	case err != nil:
		return "", fmt.Errorf("naive: %s: %w", command[0], err)
	case strings.HasPrefix(line, "-"):
		return "", fmt.Errorf("naive: %s: %s", command[0], strings.TrimSpace(line[1:]))
	}
	return strings.TrimSpace(line), nil
}
