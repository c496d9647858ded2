//go:build linux

package main

import (
	"context"
	"fmt"
	"html"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/cmd/redlock/internal/config"
	"example.com/redlock/internal/testkit/pgserver"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/cliproc"
	"example.com/redlock/internal/testutil/need"
	"github.com/jackc/pgx/v5"
)

// source is where a client gets its settings.
type source string

const (
	fromFlags source = "flags"
	fromEnv   source = "environment"
	fromFile  source = "file" // redlock.yaml in the client's directory
)

// scene is a store with three users: a client in trouble, a neighbour that holds the lock "job" in the default namespace, and
// an application with data of its own.
type scene struct {
	t *testing.T
	// settings are the client's, by the names of their flags.
	settings map[string]string
	from     source
	servers  []*redisserver.Server
	db       *pgx.Conn
	// neighbour is the holder, and neighbourEnv has its settings.
	neighbour    *process
	neighbourEnv []string
}

// sceneNamespace needs quotes in a shell.
const sceneNamespace = "shop&;co"

// newRedisScene starts n servers, on which the client's namespace is new.
func newRedisScene(t *testing.T, from source, n int, args ...string) *scene {
	servers := startRedis(t, n, args...)
	s := newScene(t, from, strings.Join(urlsOf(servers), ","), sceneNamespace)
	s.servers = servers
	s.redis("SET", "order:1", "paid")
	return s
}

// newPostgresScene creates a database, in which the client's namespace is new.
func newPostgresScene(t *testing.T, from source) *scene {
	need.Installed(t, need.Postgres)
	server, err := sharedPostgres()
	must(t, err)
	connect := func(database string) *pgx.Conn {
		conn, err := pgx.Connect(t.Context(), server.URL(database))
		must(t, err)
		t.Cleanup(func() { conn.Close(context.Background()) })
		return conn
	}
	database := fmt.Sprint("scene", lockNames.Add(1))
	_, err = connect("postgres").Exec(t.Context(), "CREATE DATABASE "+database)
	must(t, err)
	s := newScene(t, from, server.URL(database), "shop")
	s.db = connect(database)
	s.sql(pgserver.SkipPausesSQL)
	s.sql("CREATE TABLE orders AS SELECT 'paid' AS state")
	return s
}

func newScene(t *testing.T, from source, nodes, namespace string) *scene {
	s := &scene{t: t, from: from, settings: map[string]string{"nodes": nodes, "namespace": namespace, "max-ttl": "10m"}}
	// A command without the client's settings would find this namespace in need of a change, because of its max-ttl.
	s.neighbourEnv = []string{"REDLOCK_NODES=" + nodes, "REDLOCK_MAX_TTL=1m"}
	runEnv(t, s.neighbourEnv, "init", "--force").mustSucceed(t)
	s.neighbour = startEnv(t, s.neighbourEnv, "run", "--owner=neighbour", "job", "sh", "-c", "echo; exec sleep 1000")
	s.neighbour.Line()
	return s
}

// wantUndisturbed checks the neighbour and the application.
func (s *scene) wantUndisturbed() {
	s.t.Helper()
	if r := runEnv(s.t, s.neighbourEnv, "run", "-n", "job", "true"); r.code != 75 || !strings.Contains(r.stderr, `held by "neighbour"`) ||
		!strings.Contains(r.stderr, "unless renewed") || s.neighbour.Ended() {
		s.t.Errorf("the neighbour should still hold its lock, but another client gets %+v", r)
	}
	runEnv(s.t, s.neighbourEnv, "run", "-w", "5", "other", "true").mustSucceed(s.t)
	var order any
	if s.db != nil {
		must(s.t, s.db.QueryRow(s.t.Context(), "SELECT state FROM orders").Scan(&order))
	} else {
		order = s.redis("GET", "order:1")
	}
	if order != "paid" {
		s.t.Errorf("the application's order is %v, want paid", order)
	}
}

// redis sends a command to all servers, and returns the last reply.
func (s *scene) redis(command ...string) (reply any) {
	s.t.Helper()
	for _, server := range s.servers {
		var err error
		reply, err = server.Do(s.t.Context(), command...)
		must(s.t, err)
	}
	return reply
}

func (s *scene) sql(statement string) {
	s.t.Helper()
	_, err := s.db.Exec(s.t.Context(), statement)
	must(s.t, err)
}

// command returns a call of the client. Settings without a flag are in the environment unless they are in the file.
func (s *scene) command(args ...string) *exec.Cmd {
	var env, flags []string
	file := nodeTimeoutFor(append([]string{"max-ttl", s.settings["max-ttl"]}, args...))
	for _, key := range slices.Sorted(maps.Keys(s.settings)) {
		switch value := s.settings[key]; {
		case s.from == fromFile:
			file += key + ": " + value + "\n"
		case s.from == fromEnv, key == "counter-only":
			env = append(env, config.Variable(key)+"="+value)
		default:
			flags = append(flags, "--"+key+"="+value)
		}
	}
	cmd := command(s.t, append([]string{"REDLOCK_NODES="}, env...), append(flags, args...)...)
	must(s.t, os.WriteFile(filepath.Join(cmd.Dir, "redlock.yaml"), []byte(file), 0o600))
	return cmd
}

// run runs a call of the client, whose words are separated by spaces.
func (s *scene) run(line string) result {
	s.t.Helper()
	return resultOf(startCommand(s.t, s.command(strings.FieldsFunc(line, func(r rune) bool { return r == ' ' })...)))
}

// do is run for calls that must succeed.
func (s *scene) do(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		s.run(line).mustSucceed(s.t)
	}
}

// inGo calls use with a Locker that has the client's settings.
func (s *scene) inGo(use func(*redlock.Locker)) {
	s.t.Helper()
	maxTTL, err := time.ParseDuration(s.settings["max-ttl"])
	must(s.t, err)
	o := &redlock.Options{Namespace: s.settings["namespace"], MaxTTL: maxTTL, Logger: slog.New(slog.DiscardHandler)}
	lk, err := openURLs(s.t.Context(), strings.Split(s.settings["nodes"], ","), o)
	must(s.t, err)
	defer lk.Close(context.Background())
	use(lk)
}

// loseData empties the client's namespace, under a Locker that notices and records the loss.
func (s *scene) loseData() {
	s.t.Helper()
	s.inGo(func(lk *redlock.Locker) {
		must(s.t, lk.Ping(s.t.Context()))
		s.redis("EVAL", "return redis.call('DEL', unpack(redis.call('KEYS', ARGV[1])))", "0", s.key("*"))
		awaitByCommand(s.t, "the loss is recorded", func() bool {
			return lk.Ping(s.t.Context()) != nil && s.redis("EXISTS", s.key("lost")) == int64(1)
		})
	})
}

// key returns the name of a Redis key in the client's namespace.
func (s *scene) key(name string) string { return s.settings["namespace"] + ":" + name }

var htmlTag = regexp.MustCompile(`<[^>]*>`)

// inlineTags puts a sentence of the page and its command on one line, as in a terminal.
var inlineTags = strings.NewReplacer("</p><pre><code>", " ", "<span>", "", `<span class="flag">`, "", "</span>", "")

// monitorPage starts a monitor, and returns a function that reads its page as text.
func (s *scene) monitorPage() func() string {
	p := startCommand(s.t, s.command("monitor", "--listen", "127.0.0.1:0"))
	m := monitorProcess{p, s.t, p.Line()}
	return func() string {
		return html.UnescapeString(htmlTag.ReplaceAllString(inlineTags.Replace(m.get("")), "\n"))
	}
}

// paste runs a line in a shell in an empty directory, and returns its output. The shell has only the variables in env.
func paste(t *testing.T, env []string, line string) (output string, err error) {
	cmd := exec.Command("/bin/sh", "-c", line)
	cmd.Dir = t.TempDir()
	cmd.Env = append([]string{"PATH=" + filepath.Dir(binary), cliproc.ExitAtOnce}, env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// mustPaste is paste for a line that must succeed.
func mustPaste(t *testing.T, env []string, line string) {
	t.Helper()
	if out, err := paste(t, env, line); err != nil {
		t.Fatalf("%s: %v, want success\n%s", line, err, out)
	}
}
