package redisserver

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"example.com/redlock/internal/testkit/internal/rawredis"
)

// Do sends one command as the server's administrator, on a new connection to its Unix socket. The reply
// is a string, an int64, nil or a []any of these types, and an error reply is returned as an error. If
// the server is frozen, Do blocks until ctx ends.
//
// For a server from Start, Do logs in as the default user, with the --requirepass from its Args.
func (s *Server) Do(ctx context.Context, command ...string) (any, error) {
	reply, err := s.do(ctx, command)
	if err != nil {
		name := strings.Join(command[:min(1, len(command))], "")
		return nil, fmt.Errorf("redisserver: %s on %s: %w", name, s.Addr(), errors.Join(context.Cause(ctx), err))
	}
	return reply, nil
}

func (s *Server) do(ctx context.Context, command []string) (any, error) {
	if len(command) == 0 {
		return nil, errors.New("no command")
	}
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", s.socket)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	if s.login.password != "" {
		_, err = exchange(conn, []string{"AUTH", s.login.user, s.login.password})
		if err != nil {
			return nil, err
		}
	}
	return exchange(conn, command)
}

// login is as whom commands are sent. Without a password none is needed.
type login struct{ user, password string }

// passwordIn returns the login that command line options call for.
func passwordIn(args []string) login {
	i := slices.Index(args, "--requirepass")
	if i < 0 || i+1 == len(args) {
		return login{}
	}
	return login{"default", args[i+1]}
}

func exchange(conn net.Conn, command []string) (any, error) {
	_, err := io.WriteString(conn, rawredis.Encode(command...))
	if err != nil {
		return nil, err
	}
	return readReply(bufio.NewReader(conn))
}

// readReply reads one value of RESP2.
func readReply(r *bufio.Reader) (any, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return nil, err
	}
	text := strings.TrimSuffix(line[1:], "\r\n")
	switch line[0] {
	case '+':
		return text, nil
	case '-':
		return nil, errors.New(text)
	case ':':
		return strconv.ParseInt(text, 10, 64)
	}
	size, err := strconv.Atoi(text)
	if err != nil || size < 0 {
		return nil, err
	}
	if line[0] == '$' {
		data := make([]byte, size+len("\r\n"))
		_, err = io.ReadFull(r, data)
		return string(data[:size]), err
	}
	list := make([]any, size)
	for i := range list {
		list[i], err = readReply(r)
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}
