package redisserver

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/testkit/internal/child"
)

var errClockIgnored = errors.New("the server does not read the clock it was given")

// program knows how to start one server, and when it is ready.
type program struct {
	Options
	// socket is where the server answers its keeper. On the port, another server
	// might answer that took it a moment earlier; here, none but ours can.
	socket string
	loads  int // of the clock, before the last start
}

func (p *program) command(port int) *exec.Cmd {
	args := []string{
		"--bind", "127.0.0.1",
		"--port", strconv.Itoa(port),
		"--save", "",
		"--appendonly", "no",
		"--dir", p.Dir,
		"--unixsocket", p.socket,
	}
	if p.TLS != nil {
		args = append(args, "--port", "0", "--tls-port", strconv.Itoa(port),
			"--tls-cert-file", p.TLS.Cert, "--tls-key-file", p.TLS.Key, "--tls-ca-cert-file", p.TLS.CA)
	}
	var env []string // nil: ours
	if p.Clock != nil {
		p.loads = p.Clock.Loads()
		env = append(os.Environ(), p.Clock.Env()...)
		// The allocator's threads sleep until a time of day, which they take from
		// this clock and the kernel from its own: one that is behind keeps them
		// spinning.
		args = append(args, "--jemalloc-bg-thread", "no")
	}
	cmd := child.Command(p.Program, append(args, p.Args...)...)
	cmd.Env = env
	return cmd
}

func (p *program) ready(ctx context.Context, _ int) (bool, error) {
	if !answers(ctx, p.socket) {
		return false, nil
	}
	// The loader only warns about what it cannot load, and true time looks much
	// like a clock that nobody has moved yet.
	if p.Clock != nil && p.Clock.Loads() == p.loads {
		return false, errClockIgnored
	}
	return true, nil
}

// answers tells whether a server on the socket replies to PING, be it to ask
// for a password.
func answers(ctx context.Context, socket string) bool {
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", socket)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	if _, err := conn.Write([]byte("PING\r\n")); err != nil {
		return false
	}
	line, err := bufio.NewReader(conn).ReadString('\n')
	return err == nil && (strings.HasPrefix(line, "+PONG") || strings.HasPrefix(line, "-NOAUTH"))
}
