//go:build linux

package constructors

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/certs"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

// postgresDemands is pg_hba.conf. Each user has one way in over TCP.
const postgresDemands = `
host      all test      127.0.0.1/32 trust
hostssl   all app       127.0.0.1/32 scram-sha-256
hostssl   all legacy    127.0.0.1/32 md5
hostssl   all clear     127.0.0.1/32 password
hostssl   all redlock   127.0.0.1/32 cert
hostssl   all twofold   127.0.0.1/32 scram-sha-256 clientcert=verify-ca
hostnossl all plain     127.0.0.1/32 scram-sha-256
hostnossl all exposed   127.0.0.1/32 password
local     all exposed                password
local     all app                    scram-sha-256
local     all neighbour              peer map=anyone
`

const postgresUsers = `
CREATE USER app PASSWORD 'secret'; GRANT CREATE ON DATABASE postgres TO app;
CREATE USER clear PASSWORD 'secret' IN ROLE app; CREATE USER twofold PASSWORD 'secret' IN ROLE app;
CREATE USER plain PASSWORD 'secret' IN ROLE app; CREATE USER redlock IN ROLE app; CREATE USER neighbour IN ROLE app;
CREATE USER exposed PASSWORD 'secret' IN ROLE app;
SET password_encryption = md5; CREATE USER legacy PASSWORD 'secret' IN ROLE app`

// securePostgres is a server with postgresDemands. Its own certificate is from ca, and it trusts clients of both CAs.
type securePostgres struct {
	*pgserver.Server
	ca, nextCA *certs.Authority
	sockets    string
	admin      *pgx.Conn
}

func startSecurePostgres(t *testing.T) (s securePostgres) {
	testaid.Long(t, "logs in hundreds of times")
	need.Installed(t, need.Postgres)
	t.Setenv("HOME", t.TempDir())
	ctx := bounded(t)
	var err error
	s.sockets, err = os.MkdirTemp("/tmp", "redlock-") // TMPDIR may be too long for a socket
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, os.RemoveAll(s.sockets)) })
	fixture.Must(t, os.Chmod(s.sockets, os.ModeSticky|0o777)) // the server may run as another user
	s.Server, err = pgserver.Start(ctx, "--unix_socket_directories="+s.sockets, "--max_connections=100")
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, s.Stop()) })

	s.ca, s.nextCA = certs.New(t), certs.New(t)
	pair := issue(t, s.ca, time.Hour, "127.0.0.1", "localhost")
	read := func(path string) string {
		text, err := os.ReadFile(path)
		fixture.Must(t, err)
		return string(text)
	}
	for name, text := range map[string]string{
		"server.crt": read(pair.Cert), "server.key": read(pair.Key), "ca.crt": read(s.ca.File) + read(s.nextCA.File),
		"pg_hba.conf": postgresDemands, "pg_ident.conf": "anyone /.* neighbour\n", "postgresql.auto.conf": "ssl = on\nssl_ca_file = 'ca.crt'\n",
	} {
		fixture.Must(t, s.WriteFile(name, []byte(text)))
	}
	fixture.Must(t, s.Restart(ctx))

	s.admin, err = pgx.Connect(ctx, s.URL("postgres"))
	fixture.Must(t, err)
	t.Cleanup(func() { fixture.Must(t, s.admin.Close(context.Background())) })
	_, err = s.admin.Exec(ctx, postgresUsers)
	fixture.Must(t, err)
	initialize(t, setup.Postgres, s.at(user+":"+password).URLs)
	return s
}

// usePostgres18 makes pgserver start the version that scripts/install-servers.sh has installed.
func usePostgres18(t *testing.T) {
	bin, err := filepath.Abs(fixture.OtherServers + "/postgres-18/bin")
	fixture.Must(t, err)
	probe := exec.Command(filepath.Join(bin, "postgres"), "--version")
	if os.Getuid() == 0 { // the server then runs as another user, who may not be able to enter the clone
		const nobody = 65534
		probe.Dir, probe.SysProcAttr = "/", &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	}
	if err := probe.Run(); err != nil {
		t.Skipf("this test needs PostgreSQL 18, which make deps installs with micromamba, in a folder that the server's user can enter: %v", err)
	}
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
}

func issue(t *testing.T, ca *certs.Authority, validFor time.Duration, hosts ...string) certs.Pair {
	return ca.Issue(t, time.Now().Add(validFor), hosts...)
}

func (s securePostgres) at(login string, parameters ...string) address {
	return atURL("postgres://" + login + "@" + s.Addr() + "/postgres?" + strings.Join(parameters, "&"))
}

// tryAll tries ways of postgres.Open.
func (s securePostgres) tryAll(t *testing.T, ways []way) {
	for _, w := range ways {
		w.connect = postgresOpen
		t.Run(w.name, func(t *testing.T) { s.try(t, w, s.disconnect) })
	}
}

// try also fails if the server has rejected any login. A Locker hides that for the connections that renew and listen,
// because it then borrows and polls. Controls must come last, because the server may log theirs late.
func (s securePostgres) try(t *testing.T, w way, disconnect func(*testing.T)) {
	before := s.log(t)
	w.try(t, disconnect)
	for line := range strings.Lines(strings.TrimPrefix(s.log(t), before)) {
		if w.refusal == "" && (strings.Contains(line, "authentication failed") || strings.Contains(line, "requires a valid client certificate")) {
			t.Errorf("the server has logged: %s", line)
		}
	}
}

func (s securePostgres) log(t *testing.T) string {
	log, err := s.Log()
	fixture.Must(t, err)
	return string(log)
}

func (s securePostgres) disconnect(t *testing.T) {
	var pids []int32
	fixture.Must(t, s.admin.QueryRow(t.Context(), `SELECT array_agg(pid) FILTER (WHERE pg_terminate_backend(pid))
		FROM pg_stat_activity WHERE backend_type = 'client backend' AND usename <> current_user`).Scan(&pids))
	if len(pids) == 0 {
		t.Fatal("there was no session to end")
	}
	await.True(t, fixture.Patience, "the sessions to end", func() bool {
		left, err := s.admin.Exec(t.Context(), "SELECT FROM pg_stat_activity WHERE pid = ANY($1)", pids)
		fixture.Must(t, err)
		return left.RowsAffected() == 0
	})
}
