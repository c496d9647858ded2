//go:build linux

package gates

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/fence/filegate"
	"example.com/redlock/fence/httpgate"
	"example.com/redlock/fence/memgate"
	"example.com/redlock/fence/redisgate"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/test/internal/fixture"
)

// The test binary is also the holder whose process is stopped.
const (
	roleEnv  = "REDLOCK_GATE_ROLE"
	nodesEnv = "REDLOCK_GATE_NODES"
	redisEnv = "REDLOCK_GATE_REDIS"
	urlEnv   = "REDLOCK_GATE_URL"
	dsnEnv   = "REDLOCK_GATE_DSN"
	pathEnv  = "REDLOCK_GATE_PATH"

	allGates = "hold" // the role that opens every gate

	name = "stock"
	ttl  = time.Second
)

// places is where the resources are, each behind one gate only: in Redis, in PostgreSQL, in
// a file, and two in a process that answers to HTTP, behind httpgate and behind memgate.
type places struct{ redis, url, dsn, path string }

// opened is all gates, opened, and how to write through each.
type opened map[string]func(context.Context, string) error

// connections are what the gates stand on.
type connections struct {
	redis conn
	db    *sql.DB
}

func (p places) connect() (c connections, err error) {
	if c.redis, err = dial(p.redis); err == nil {
		c.db, err = sql.Open("pgx", p.dsn)
	}
	return c, err
}

// open opens every gate with token and reads through it.
func (p places) open(ctx context.Context, c connections, token fence.Token) (opened, error) {
	g, err := redisgate.New(c.redis, name)
	if err != nil {
		return nil, err
	}
	rw, err1 := g.Open(ctx, token)
	fw, err2 := filegate.New(p.path).Open(ctx, token)
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	db := c.db
	gate, client := sqlgate.New(nil), httpgate.Open(nil, name, token)
	write := opened{
		"redis": func(ctx context.Context, v string) error {
			_, err := rw.Do(ctx, "SET", "{"+name+"}", v)
			return err
		},
		"file": func(ctx context.Context, v string) error { return fw.WriteFile(ctx, []byte(v)) },
		"sql": func(ctx context.Context, v string) error {
			return gate.Do(ctx, db, name, token, func(tx *sql.Tx) error {
				_, err := tx.ExecContext(ctx, "UPDATE stock SET value = $1", v)
				return err
			})
		},
		"http": func(ctx context.Context, v string) error {
			return request(ctx, client, http.MethodPut, p.url+"/http", v)
		},
		"memory": func(ctx context.Context, v string) error {
			return request(ctx, client, http.MethodPut, p.url+"/memory", v)
		},
	}
	_, err = rw.Do(ctx, "GET", "{"+name+"}")
	_, err2 = fw.ReadFile(ctx)
	err3 := gate.Do(ctx, db, name, token, func(tx *sql.Tx) error {
		_, err := readStock(tx)
		return err
	})
	return write, errors.Join(err, err2, err3, request(ctx, client, http.MethodGet, p.url+"/http", ""),
		request(ctx, client, http.MethodGet, p.url+"/memory", ""))
}

func request(ctx context.Context, c *http.Client, method, url, body string) error {
	r, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return err
	}
	resp, err := c.Do(r)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if err := httpgate.Refused(resp); err != nil || resp.StatusCode == http.StatusOK {
		return err
	}
	return errors.New(resp.Status)
}

// play takes the lock, opens the gates, and when the process has been stopped
// and continued, prints what becomes of its writes.
func play() int {
	run := hold
	if role := os.Getenv(roleEnv); role != allGates {
		run = func() error { return holdWithPgx(role) }
	}
	if err := run(); err != nil {
		fmt.Println("error:", err)
		return 1
	}
	return 0
}

func hold() error {
	ctx := context.Background()
	p := places{os.Getenv(redisEnv), os.Getenv(urlEnv), os.Getenv(dsnEnv), os.Getenv(pathEnv)}
	lk, err := openLocker(ctx, strings.Split(os.Getenv(nodesEnv), ","))
	if err != nil {
		return err
	}
	l, err := lk.Acquire(ctx, name, &redlock.AcquireOptions{TTL: ttl})
	if err != nil {
		return err
	}
	c, err := p.connect()
	if err != nil {
		return err
	}
	write, err := p.open(ctx, c, l.Token())
	if err != nil {
		return err
	}
	continued := make(chan os.Signal, 1)
	signal.Notify(continued, syscall.SIGCONT) // before the line that lets the process be stopped
	fmt.Println("holds", l.Token())
	<-continued
	for what, w := range write {
		// The holder ought to have looked at its context. It does not.
		fmt.Println(what, "refused:", errors.Is(w(ctx, "late"), fence.ErrStale))
	}
	return nil
}

func openLocker(ctx context.Context, nodes []string) (*redlock.Locker, error) {
	lk, err := redlock.Open(ctx, nodes, &redlock.Options{NodeTimeout: 2 * time.Second, Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		_, err = lk.Init(ctx, &redlock.InitOptions{Force: true}) // they are new, at first
	}
	return lk, err
}

// TestAStoppedProcessCannotWriteLate: a holder's process is stopped beyond its TTL. Another
// takes the lock and opens the gates. The first one's writes, through each of
// them, are refused.
// Faults: F52, B26.
func TestAStoppedProcessCannotWriteLate(t *testing.T) {
	t.Parallel()
	ctx := bounded(t)
	nodes := fixture.StartRedis(t, 4).Servers
	var urls []string
	for _, s := range nodes {
		urls = append(urls, s.URL())
	}
	p, urls := places{redis: nodes[3].Addr(), path: filepath.Join(t.TempDir(), "stock")}, urls[:3]
	db := postgres(t)
	for _, s := range []string{sqlgate.Schema, "CREATE TABLE stock (value TEXT)", "INSERT INTO stock VALUES ('10')"} {
		if _, err := db.Exec(s); err != nil {
			t.Fatal(err)
		}
	}
	p.dsn = urlOf(t, db)
	p.url = serveStock(t)
	if err := os.WriteFile(p.path, []byte("10"), 0o600); err != nil {
		t.Fatal(err)
	}

	holder, out := stoppable(t, allGates, urls, p)
	if text := readLine(t, out); !strings.HasPrefix(text, "holds ") {
		t.Fatalf("the holder printed %q, want a line that starts with \"holds\"", text)
	}
	if err := holder.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	lk, err := openLocker(ctx, urls)
	if err != nil {
		t.Fatal(err)
	}
	defer lk.Close(ctx)
	l, err := lk.Acquire(ctx, name, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Release(ctx) // or Close would wait for it
	c, err := p.connect()
	if err != nil {
		t.Fatal(err)
	}
	defer c.redis.Close()
	defer c.db.Close()
	write, err := p.open(ctx, c, l.Token())
	if err != nil {
		t.Fatal(err)
	}
	if err := holder.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	for range write {
		if text := readLine(t, out); !strings.HasSuffix(text, " refused: true") {
			t.Errorf("the first holder: %s", text)
		}
	}
	for what, w := range write {
		if err := w(ctx, "7"); err != nil {
			t.Errorf("%s: the second holder: %v", what, err)
		}
	}
}

// serveStock serves what is in the memory of this process.
func serveStock(t *testing.T) string {
	g, err := httpgate.New(func(*http.Request) string { return name }, &httpgate.Options{Store: new(httpgate.Memory)})
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/http", g.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))) // whoever gets here is let in
	mux.Handle("/memory", behindMemgate(t))
	s := httptest.NewServer(mux)
	t.Cleanup(func() {
		s.Close()
		http.DefaultTransport.(*http.Transport).CloseIdleConnections()
	})
	return s.URL
}

// behindMemgate opens the gate for whoever reads, and lets him write through what he got
// then. It answers as httpgate does.
func behindMemgate(t *testing.T) http.Handler {
	stock := memgate.New("10")
	var writers sync.Map // by token
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token, err := fence.ParseToken(r.Header.Get(httpgate.FenceHeader))
		if err == nil && r.Method == http.MethodGet {
			var opened *memgate.Writer[string]
			if opened, err = stock.Open(r.Context(), token); err == nil {
				writers.Store(token, opened)
			}
		}
		if opened, ok := writers.Load(token); ok && r.Method == http.MethodPut {
			err = opened.(*memgate.Writer[string]).Do(r.Context(), func(v *string) error { *v = "sold"; return nil })
		}
		if stale, ok := errors.AsType[*fence.StaleError](err); ok {
			httpgate.Refuse(w, r, stale)
		} else if err != nil {
			t.Error(err)
		}
	})
}

func stoppable(t *testing.T, role string, nodes []string, p places) (*exec.Cmd, *bufio.Reader) {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), roleEnv+"="+role, nodesEnv+"="+strings.Join(nodes, ","),
		redisEnv+"="+p.redis, urlEnv+"="+p.url, dsnEnv+"="+p.dsn, pathEnv+"="+p.path)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout = in
	runtime.LockOSThread() // Pdeathsig comes when this thread ends
	if err := errors.Join(cmd.Start(), in.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		defer runtime.UnlockOSThread()
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		_ = out.Close()
	})
	return cmd, bufio.NewReader(out)
}

func readLine(t *testing.T, r *bufio.Reader) string {
	t.Helper()
	text, err := r.ReadString('\n')
	if err != nil {
		t.Fatalf("read %q, %v; want a whole line", text, err)
	}
	return strings.TrimSpace(text)
}
