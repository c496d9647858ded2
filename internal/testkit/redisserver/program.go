package redisserver

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"example.com/redlock/internal/testkit/internal/child"
)

var errClockIgnored = errors.New("the server does not read the clock it was given")

// kind tells a server that stands alone from the members of a Cluster or Sentinel set-up.
type kind int

const (
	single kind = iota
	dataMember
	sentinelMember
)

// program knows how to start one server, and when it is ready.
type program struct {
	Options
	kind kind
	// socket is where the server answers its keeper. On the port, another server
	// might answer that took it a moment earlier; here, none but ours can.
	socket string
	loads  int // of the clock, before the last start
}

// settings returns all that the server is told, as command line options.
func (p *program) settings(port int) []string {
	args := []string{
		"--bind", p.Host.IP(),
		"--port", strconv.Itoa(port),
		"--dir", p.Dir,
		"--unixsocket", p.socket,
	}
	if filepath.Base(p.Program) != "kvrocks" { // it always writes to disk
		args = append(args, "--save", "", "--appendonly", "no")
	}
	if p.Host != nil {
		args = append(args, "--protected-mode", "no")
	}
	if p.TLS != nil {
		args = append(args, "--port", "0", "--tls-port", strconv.Itoa(port),
			"--tls-cert-file", p.TLS.Cert, "--tls-key-file", p.TLS.Key, "--tls-ca-cert-file", p.TLS.CA)
	}
	if p.Clock != nil {
		// The allocator's threads sleep until a time of day, which they take from
		// this clock and the kernel from its own: one that is behind keeps them
		// spinning.
		args = append(args, "--jemalloc-bg-thread", "no")
	}
	return append(args, p.Args...)
}

func (p *program) configFile() string { return filepath.Join(p.Dir, "redis.conf") }

// writeConfig puts the settings into the file that a member starts from. Sentinels rewrite that
// file, so a member keeps its role through a restart.
func (p *program) writeConfig() error {
	var text strings.Builder
	for _, arg := range p.settings(p.Port) {
		name, isName := strings.CutPrefix(arg, "--")
		if isName {
			text.WriteString("\n" + name)
		} else {
			text.WriteString(" " + strconv.Quote(arg))
		}
	}
	return os.WriteFile(p.configFile(), []byte(text.String()+"\n"), 0o600)
}

func (p *program) command(port int) *exec.Cmd {
	var args []string
	switch p.kind {
	case single:
		args = p.settings(port)
	case dataMember:
		args = []string{p.configFile()}
	case sentinelMember:
		args = []string{p.configFile(), "--sentinel"}
	}
	line := append(p.Host.Command(p.Program), args...)
	cmd := child.Command(line[0], line[1:]...)
	if p.Clock != nil {
		p.loads = p.Clock.Loads()
		cmd.Env = append(os.Environ(), p.Clock.Env()...)
	}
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
