//go:build linux

package pgserver

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"example.com/redlock/internal/testkit/internal/child"
)

const bouncerConfig = `[databases]
%s
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = %d
unix_socket_dir =
auth_type = trust
auth_file = users
pool_mode = transaction
default_pool_size = 8
max_client_conn = 400
%s
`

// Bouncer starts a PgBouncer in transaction mode in front of s, and returns its URL for database.
func (s *Server) Bouncer(ctx context.Context, database string) (url string, stop func() error, err error) {
	return s.BouncerWith(ctx, database, "* = SERVER")
}

// BouncerWith is like Bouncer, with the lines of the section [databases], in which SERVER stands for the host and port
// of s. settings are further lines for the section [pgbouncer], and override the defaults.
func (s *Server) BouncerWith(ctx context.Context, database, databases string, settings ...string) (url string, stop func() error, err error) {
	program, err := exec.LookPath("pgbouncer")
	if err != nil {
		program = "/usr/sbin/pgbouncer" // only root has that on PATH
	}
	c, err := newCluster(func(c *cluster) error { return c.write("users", []byte(`"`+superuser+`" ""`+"\n")) })
	if err != nil {
		return "", nil, err
	}
	host, upstream, _ := net.SplitHostPort(s.Addr())
	databases = strings.ReplaceAll(databases, "SERVER", "host="+host+" port="+upstream)
	b, err := child.Start(ctx, child.Program{
		Name: "pgbouncer", Dir: c.dir, Quit: syscall.SIGKILL, // it has nothing to save
		Command: func(port int) *exec.Cmd {
			cmd := child.Command(program, "config")
			cmd.Dir, cmd.SysProcAttr.Credential = c.dir, c.owner
			cmd.Err = c.write("config", fmt.Appendf(nil, bouncerConfig, databases, port, strings.Join(settings, "\n")))
			return cmd
		},
		Ready: func(context.Context, int) (bool, error) {
			log, err := os.ReadFile(filepath.Join(c.dir, "log"))
			return bytes.Contains(log, []byte("process up")), err
		},
	})
	if err != nil {
		return "", nil, err
	}
	return (&Server{Server: b}).URL(database), b.Stop, nil
}
