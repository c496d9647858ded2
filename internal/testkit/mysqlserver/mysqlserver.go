//go:build linux

// Package mysqlserver, for Redlock's own tests, runs a real MariaDB or MySQL server. Clients connect
// through a Unix socket, and supply their own driver. The server dies with the process that started it.
package mysqlserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"example.com/redlock/internal/testkit/internal/child"
)

// Server is one server. It checks no passwords, so only the current user can reach its socket.
type Server struct {
	process *child.Server
	dir     string
}

// Socket returns the path of the server's socket.
func (s *Server) Socket() string { return filepath.Join(s.dir, "socket") }

// Stop ends the server and removes its data.
func (s *Server) Stop() error { return s.process.Stop() }

// Start starts an empty server, and waits until it accepts connections or ctx ends. It runs the program
// that the environment variable MYSQLD names, or else the installed mariadbd or mysqld.
func Start(ctx context.Context) (*Server, error) { return start(ctx, nil) }

// start takes nil for a server that is not part of a Galera cluster.
func start(ctx context.Context, galera *galeraNode) (*Server, error) {
	program, err := find()
	if err != nil {
		return nil, fmt.Errorf("mysqlserver: %w", err)
	}
	dir, err := os.MkdirTemp("", "redlock-mysql-")
	if err != nil {
		return nil, fmt.Errorf("mysqlserver: %w", err)
	}
	s := &Server{dir: dir}
	args, err := s.initialize(ctx, program)
	if err == nil && galera != nil {
		err = s.prepareGalera()
	}
	if err != nil {
		os.RemoveAll(dir)
		return nil, fmt.Errorf("mysqlserver: %s: %w", program, err)
	}
	s.process, err = child.Start(ctx, child.Program{
		Name: "mysqlserver", Dir: dir, Ready: s.ready,
		Quit: syscall.SIGKILL, // the data is discarded, and an orderly end takes seconds
		Command: func(port int) *exec.Cmd {
			if galera != nil {
				return child.Command(program, slices.Concat(args, galera.args(port))...)
			}
			return child.Command(program, args...)
		},
	})
	if err != nil {
		return nil, err
	}
	return s, nil
}

func find() (string, error) {
	if program := os.Getenv("MYSQLD"); program != "" {
		return exec.LookPath(program)
	}
	// On Debian, only root has /usr/sbin on its PATH.
	for _, name := range []string{"mariadbd", "/usr/sbin/mariadbd", "mysqld", "/usr/sbin/mysqld"} {
		if program, err := exec.LookPath(name); err == nil {
			return program, nil
		}
	}
	return "", errors.New("neither MariaDB nor MySQL is installed: run make deps")
}

// initialize creates the data directory, and returns the arguments that start a server on it.
func (s *Server) initialize(ctx context.Context, program string) ([]string, error) {
	data := filepath.Join(s.dir, "data")
	args := []string{
		"--no-defaults", "--datadir=" + data, "--tmpdir=" + s.dir, "--socket=" + s.Socket(),
		"--skip-networking", "--skip-log-bin", "--max-connections=1000", "--innodb-flush-log-at-trx-commit=0",
	}
	if os.Getuid() == 0 {
		args = append(args, "--user=root")
	}
	version, err := exec.CommandContext(ctx, program, "--no-defaults", "--version").Output()
	if err != nil {
		return nil, err
	}
	if bytes.Contains(version, []byte("MariaDB")) {
		// Without accounts MariaDB needs no system tables, whose installer needs a second package.
		return append(args, "--skip-grant-tables"), os.Mkdir(data, 0o700)
	}
	if out, err := exec.CommandContext(ctx, program, append(args, "--initialize-insecure")...).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, out)
	}
	return append(args, "--mysqlx=0"), nil
}

// ready waits for the greeting, because the server listens before it has finished starting.
func (s *Server) ready(ctx context.Context, _ int) (bool, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "unix", s.Socket())
	if err != nil {
		return false, nil
	}
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(time.Second))
	_, err = conn.Read(make([]byte, 1))
	return err == nil, nil
}
