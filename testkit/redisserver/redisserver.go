// Package redisserver runs real redis-server or valkey-server processes on
// loopback ports: to be killed, frozen and restarted by tests, and for
// `redlock up`. StartCluster and StartSentinel make whole set-ups of them.
//
// A server outlives neither an orderly end of the process that started it (if
// that calls Stop) nor, on Linux, its death by any other cause, kill -9
// included. It is in a process group of its own, so that ^C on the terminal
// reaches only the process that started it, which then stops it in its own time.
package redisserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"example.com/redlock/testkit/internal/child"
	"example.com/redlock/testkit/netns"
)

// ErrNotInstalled: there is no server binary on PATH.
var ErrNotInstalled = errors.New("redisserver: neither redis-server nor valkey-server is on PATH")

// Find returns the path of redis-server, or else of valkey-server, or
// ErrNotInstalled.
func Find() (string, error) {
	for _, name := range []string{"redis-server", "valkey-server"} {
		if path, err := exec.LookPath(name); err == nil {
			return path, nil
		}
	}
	return "", ErrNotInstalled
}

// Options say how to start a server. The zero value is a server without
// persistence on a free port.
type Options struct {
	Program string // path of the server program; empty: what Find returns

	Port int      // 0: a free one
	Args []string // command line options of the server; they beat the defaults
	Dir  string   // where the server keeps its files; empty: a directory that Stop removes

	// Host is where the server runs; nil: on the loopback interface.
	Host *netns.Host

	// Clock is the server's wall clock, through restarts as well; nil: the
	// machine's.
	Clock Clock

	// TLS makes the port one for TLS alone; nil: without.
	TLS *TLS
}

// TLS names the files of a server that speaks TLS. It asks clients for a certificate
// of CA, unless Args say otherwise.
type TLS struct{ Cert, Key, CA string }

// Clock is a wall clock for the servers started with it: a *clockshim.Clock.
type Clock interface {
	// Env is what a process that reads the clock has in its environment.
	Env() []string
	// Loads counts the processes that have begun to read it.
	Loads() int
}

// Server is one server process, or what remains of it after Kill. It has the methods Pid,
// Alive, Ended, HowEnded, Kill, Freeze, Thaw, Restart and Stop, for any goroutine. A restart loses
// the data unless Args made them persist.
type Server struct {
	*child.Server
	host   *netns.Host
	tls    bool
	socket string
	login  login // for Do
}

// Start starts a server and returns once it answers. ctx bounds the start
// only. A server that does not come up is an error that quotes its log.
func Start(ctx context.Context, o Options) (*Server, error) { return start(ctx, o, single) }

func start(ctx context.Context, o Options, k kind) (*Server, error) {
	if o.Program == "" {
		var err error
		o.Program, err = Find()
		if err != nil {
			return nil, err
		}
	}
	runDir, err := os.MkdirTemp(socketTempDir(), "redlock-")
	if err != nil {
		return nil, fmt.Errorf("redisserver: %w", err)
	}
	p := &program{Options: o, kind: k, socket: filepath.Join(runDir, "s")}
	if p.Dir == "" {
		p.Dir = runDir
	}
	if k != single {
		err = p.writeConfig()
		if err != nil {
			return nil, errors.Join(fmt.Errorf("redisserver: %w", err), os.RemoveAll(runDir))
		}
	}
	s, err := child.Start(ctx, child.Program{
		Name: "redisserver", Port: o.Port, Dir: runDir, Command: p.command, Ready: p.ready, Quit: syscall.SIGTERM,
	})
	if err != nil {
		return nil, err
	}
	return &Server{Server: s, host: o.Host, tls: o.TLS != nil, socket: p.socket, login: passwordIn(o.Args)}, nil
}

// socketTempDir is os.TempDir, unless the path of a unix socket below that would be too long.
func socketTempDir() string {
	const longestPath = 103 // on macOS; Linux allows 107 bytes
	if dir := os.TempDir(); len(dir)+len("/redlock-4294967295/s") <= longestPath {
		return dir
	}
	return "/tmp"
}

// Addr returns host:port. Released versions had it on a Server value, too.
func (s Server) Addr() string { return net.JoinHostPort(s.host.IP(), s.port()) }

// Host returns where the server runs. It is nil for a server on the loopback interface.
func (s *Server) Host() *netns.Host { return s.host }

// URL returns the address in the form that redlock.Open takes.
func (s *Server) URL() string { return s.scheme() + "://" + s.Addr() }

func (s *Server) scheme() string {
	if s.tls {
		return "rediss"
	}
	return "redis"
}
