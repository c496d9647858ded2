//go:build linux

// Package pgserver, for Redlock's own tests, runs real PostgreSQL servers on loopback ports, and can
// kill, freeze and restart them. A server dies with the process that started it. The caller supplies
// the driver.
package pgserver

import (
	"context"
	"errors"
	"os/exec"
	"strconv"
	"sync"
	"syscall"

	"example.com/redlock/internal/testkit/internal/child"
)

// ErrNotInstalled is returned if PostgreSQL is neither on PATH nor in Debian's default location.
var ErrNotInstalled = errors.New("pgserver: postgres is not installed: run make deps")

// superuser needs no password.
const superuser = "test"

// Server is one server with all its processes. It has the methods Addr, Kill, Freeze, Thaw, Restart and
// Stop. Its data is kept until Stop.
type Server struct {
	*child.Server
	files cluster
	args  []string
	// backingUp admits one backup at a time, because the checkpoint of one removes WAL that another needs.
	backingUp sync.Mutex
}

// URL returns the address of a database for a superuser. The database "postgres" always exists.
func (s *Server) URL(database string) string {
	return "postgres://" + superuser + "@" + s.Addr() + "/" + database
}

// Start starts an empty server, and waits until it accepts connections or ctx ends. args are
// command-line options for the server, and override the defaults.
func Start(ctx context.Context, args ...string) (*Server, error) {
	return start(ctx, args, "initdb", "-U", superuser, "-A", "trust", "-E", "UTF8", "--no-locale", "-N")
}

// Copy starts a server from a backup of s that is taken now.
func (s *Server) Copy(ctx context.Context) (*Server, error) { return s.backUp(ctx) }

// Standby starts an asynchronous standby of s. SELECT pg_promote() promotes it.
func (s *Server) Standby(ctx context.Context) (*Server, error) {
	return s.backUp(ctx, "--write-recovery-conf")
}

func (s *Server) backUp(ctx context.Context, options ...string) (*Server, error) {
	s.backingUp.Lock()
	defer s.backingUp.Unlock()
	options = append(options, "-d", s.URL("postgres"), "--checkpoint=fast", "--no-sync", "--no-manifest")
	return start(ctx, s.args, "pg_basebackup", options...)
}

// WriteFile puts a file into the data directory, such as pg_hba.conf or server.key.
func (s *Server) WriteFile(name string, data []byte) error { return s.files.write("data/"+name, data) }

// start starts a server with args, on the files that program makes.
func start(ctx context.Context, args []string, program string, options ...string) (*Server, error) {
	c, err := newCluster(func(c *cluster) error { return c.run(program, options...) })
	if err != nil {
		return nil, err
	}
	s, err := child.Start(ctx, child.Program{
		Name: "pgserver", Dir: c.dir, Ready: c.ready, Forks: true,
		Quit: syscall.SIGINT, // does not wait for clients to leave
		Command: func(port int) *exec.Cmd {
			return c.command("postgres", append([]string{
				"-p", strconv.Itoa(port), "--listen_addresses=127.0.0.1", "--unix_socket_directories=",
				"--fsync=off", "--max_connections=60",
				"--dynamic_shared_memory_type=mmap", // a killed server leaves nothing in /dev/shm
			}, args...)...)
		},
	})
	if err != nil {
		return nil, err
	}
	return &Server{Server: s, files: c, args: args}, nil
}
