// Command program checks how the packages of e7702b4 behave. Later versions have to build it and
// run it, so nothing here is changed to suit them. It leaves signatures and constants to api.txt.
//
// It runs on nodes in memory, and on the servers in REDLOCK_NODES. It prints "ok" and exits with 0,
// or panics with what went wrong.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/fence"
	"example.com/redlock/fence/filegate"
	"example.com/redlock/fence/httpgate"
	"example.com/redlock/fence/memgate"
	"example.com/redlock/fence/redisgate"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/locktest"
	"example.com/redlock/memnode"
	"example.com/redlock/quorum"
	"example.com/redlock/redisnode"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	urls := strings.FieldsFunc(os.Getenv("REDLOCK_NODES"), func(r rune) bool { return r == ',' })

	leases(ctx)
	sets(ctx)
	operators(ctx)
	contract(ctx)
	reports()
	nodesInMemory(ctx)
	tokens()
	memoryGate(ctx)
	fileGate(ctx)
	httpGate(ctx)
	sqlGate(ctx)
	redisGate(ctx, urls)
	servers(ctx, urls)
	inTests()
	fmt.Println("ok")
}

// must ends the program if err is not nil, and want if it is not the one wanted.
func must(err error) {
	if err != nil {
		panic(err)
	}
}

func want(err, target error) {
	if !errors.Is(err, target) {
		panic(fmt.Sprintf("got error %v, want %v", err, target))
	}
}

func check(ok bool, what string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(what, args...))
	}
}

func config() *redlock.Options {
	return &redlock.Options{
		Namespace: "api", Cluster: "api", PlainKeys: false,
		TTL: 5 * time.Second, MaxTTL: 20 * time.Second, Quorum: 2,
		NodeTimeout: time.Second, ConnectWait: 2 * time.Second,
		DriftRate: 0.01, DriftFloor: 2 * time.Millisecond, CounterOnly: false,
		Logger: slog.New(slog.DiscardHandler),
	}
}

// inMemory returns a Locker over three nodes that are new.
func inMemory(ctx context.Context) (*redlock.Locker, []*memnode.Node) {
	nodes := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
	b, err := quorum.New([]quorum.Node{nodes[0], nodes[1], nodes[2]}, backendConfig())
	must(err)
	lk, err := redlock.New(b, &redlock.Options{TTL: 5 * time.Second})
	must(err)
	states, err := lk.Init(ctx, &redlock.InitOptions{})
	must(err)
	check(len(states) == 3, "%d nodes were declared", len(states))
	return lk, nodes
}

func leases(ctx context.Context) {
	lk, _ := inMemory(ctx)
	defer func() { must(lk.Close(ctx)) }()

	must(lk.Do(ctx, "invoice/42", nil, func(ctx context.Context, l *redlock.Lease) error {
		_, err := lk.Acquire(ctx, "invoice/42", nil)
		want(err, redlock.ErrNested)
		return ctx.Err()
	}))

	l, err := lk.Acquire(ctx, "nightly", &redlock.AcquireOptions{
		TTL: 4 * time.Second, Mode: redlock.Exclusive, Owner: "host-a", Wait: time.Second, MaxAttempts: 10,
		MaxHold: time.Hour, NoRenew: true, MinValidity: time.Second, OnWait: func(redlock.Wait) {},
	})
	must(err)
	check(l.Name() == "nightly" && l.Token().Valid() && !l.TokenByClock(), "lease of %s", l.Name())
	check(time.Until(l.Deadline()) > time.Second && l.Context().Err() == nil, "the lease is over")
	must(l.Extend(ctx))

	waited := make(chan redlock.Wait, 100)
	_, err = lk.TryAcquire(ctx, "nightly", &redlock.AcquireOptions{
		Wait: 300 * time.Millisecond, OnWait: func(w redlock.Wait) { waited <- w },
	})
	want(err, redlock.ErrHeld)
	check(len(waited) > 0, "nobody was told of the wait")
	_, err = lk.Acquire(ctx, "nightly", &redlock.AcquireOptions{Wait: redlock.NoWait})
	want(err, redlock.ErrHeld)
	_, ok := errors.AsType[*redlock.QuorumError](err)
	check(ok, "%T is no QuorumError", err)

	handle, err := l.Handle()
	must(err)
	want(context.Cause(l.Context()), redlock.ErrReleased)
	l, err = lk.Resume(ctx, handle, nil)
	must(err)
	handle, err = l.Handle()
	must(err)
	must(lk.ReleaseHandle(ctx, handle))

	for range 2 { // together
		l, err := lk.Acquire(ctx, "report", &redlock.AcquireOptions{Mode: redlock.Mode(redlock.Shared)})
		must(err)
		defer func() { must(l.Release(ctx)) }()
	}
}

func sets(ctx context.Context) {
	lk, _ := inMemory(ctx)
	defer func() { must(lk.Close(ctx)) }()
	set, err := lk.AcquireAll(ctx, []string{"account/9", "account/7"}, nil)
	must(err)
	check(slices.Equal(set.Names(), []string{"account/7", "account/9"}), "names %v", set.Names())
	check(set.Token("account/7").Valid() && !set.TokenByClock(), "token %v", set.Token("account/7"))
	check(time.Until(set.Deadline()) > 0 && set.Context().Err() == nil, "the set is over")
	must(set.Extend(ctx))

	_, err = lk.AcquireAll(ctx, []string{"account/8", "account/9"}, &redlock.AcquireOptions{Wait: redlock.NoWait})
	want(err, redlock.ErrHeld)
	failed, ok := errors.AsType[*redlock.LeasesError](err)
	check(ok && failed.Op == "acquire" && len(failed.Unwrap()) == 1 && failed.Error() != "", "%v", err)
	one := failed.Failed[0]
	check(one.Name == "account/9" && one.Err != nil && one.Unwrap() != nil && one.Error() != "", "%v", one.Err)
	must(set.Release(ctx))
}

func operators(ctx context.Context) {
	lk, nodes := inMemory(ctx)
	defer func() { must(lk.Close(ctx)) }()
	l, err := lk.Acquire(ctx, "deploy", &redlock.AcquireOptions{Owner: "me"})
	must(err)

	status, err := lk.Inspect(ctx, "deploy")
	must(err)
	check(status.Held && status.Owner == "me", "status %+v", status)
	all, err := lk.List(ctx, "dep*")
	must(err)
	check(len(all) == 1, "%d locks are listed", len(all))
	states := lk.Nodes(ctx)
	check(states[0].Standing == "ok", "node is %s", states[0].Standing)
	findings, err := lk.Doctor(ctx)
	must(err)
	for _, f := range findings {
		check(f.Severity != redlock.SeverityFailure, "%s", f.Text)
	}

	must(lk.Break(ctx, "deploy", nil))
	must(lk.Break(ctx, "deploy", &redlock.BreakOptions{Now: true}))
	<-l.Context().Done()
	want(context.Cause(l.Context()), redlock.ErrLost)

	for _, n := range nodes {
		n.Down(true)
	}
	_, err = lk.TryAcquire(ctx, "deploy", &redlock.AcquireOptions{Wait: 500 * time.Millisecond})
	want(err, redlock.ErrNoQuorum)
	check(!redlock.MayBeHeld(nil), "no error says that a key may remain")

	_, err = redlock.Open(ctx, nil, nil)
	want(err, redlock.ErrBadOption)
	_, err = redlock.Reconfigure(ctx, nil, nil, nil)
	want(err, redlock.ErrBadOption)
}

// contract uses a backend without a Locker.
func contract(ctx context.Context) {
	q, err := quorum.New([]quorum.Node{memnode.New("a")}, nil)
	must(err)
	check(q.Init(ctx, backend.InitOptions{Force: false, Durable: false, Forgetful: false})[0].Err == nil, "the node is not declared")
	must(q.CheckName("deploy"))
	limits := q.Limits()
	check(limits.MinTTL == quorum.MinTTL && limits.MaxTTL == 30*time.Second, "limits %+v", limits)
	l, err := q.Acquire(ctx, backend.Request{
		Name: "deploy", Mode: backend.Exclusive, TTL: 20 * time.Second, MinValidity: 100 * time.Millisecond, Owner: "me",
		NoWait: true, Wait: time.Second, MaxAttempts: 3, NoRenew: true, Lost: func(error) {}, OnWait: func(backend.Wait) {},
	})
	must(err)
	status, err := q.Inspect(ctx, "deploy")
	must(err)
	check(status.Held, "status %+v", status)
	handle, err := l.Handle()
	must(err)
	name, err := backend.HandleName(handle)
	must(err)
	content, err := backend.DecodeHandle(handle)
	must(err)
	check(name == "deploy" && content.Name == name && content.ID != "" && content.Token == uint64(l.Token()) && !content.Shared, "handle for %s", name)
	again, err := backend.Handle{Name: content.Name, ID: content.ID, Token: content.Token, Shared: content.Shared}.Encode()
	must(err)
	check(again == handle, "the handle reads otherwise when it is written again")
	l, err = q.Resume(ctx, again, backend.Request{TTL: 20 * time.Second})
	must(err)
	handle, err = l.Handle()
	must(err)
	must(q.ReleaseHandle(ctx, handle))
	must(q.Break(ctx, "deploy", true))
	all, err := q.List(ctx, "")
	must(err)
	check(len(all) == 0 && len(q.Nodes(ctx)) == 1, "%d locks are left", len(all))
	_, err = q.Doctor(ctx)
	must(err)
	must(q.Close(ctx))
	_, err = q.Acquire(ctx, backend.Request{Name: "deploy", TTL: 20 * time.Second})
	want(err, backend.ErrClosed)
}

// reports checks the identity and the text of errors.
func reports() {
	for mine, theirs := range map[error]error{
		redlock.ErrHeld: backend.ErrHeld, redlock.ErrNoQuorum: backend.ErrNoQuorum, redlock.ErrQuarantined: backend.ErrQuarantined,
		redlock.ErrLost: backend.ErrLost, redlock.ErrReleased: backend.ErrReleased, redlock.ErrMaxHold: backend.ErrMaxHold,
		redlock.ErrClosed: backend.ErrClosed, redlock.ErrMismatch: backend.ErrMismatch, redlock.ErrUnfit: backend.ErrUnfit,
		redlock.ErrNotPermitted: backend.ErrNotPermitted, redlock.ErrForeignKey: backend.ErrForeignKey,
		redlock.ErrBadOption: backend.ErrBadOption, redlock.ErrOverloaded: backend.ErrOverloaded,
	} {
		want(mine, theirs)
	}

	vote := backend.Vote{Node: "a", Outcome: backend.OutcomeRefused, Took: time.Second, Holder: "id", Owner: "me", Readers: 0, Remaining: time.Second, Err: nil}
	check(vote.String() != "", "a vote says nothing")
	err := &backend.QuorumError{
		Op: "release", Name: "x", Need: 2, Votes: []backend.Vote{vote}, Reasons: []error{backend.ErrNoQuorum}, MayRemain: true,
	}
	check(err.Error() != "" && len(err.Unwrap()) > 0 && backend.MayBeHeld(err) && redlock.MayBeHeld(err), "%v", err)

	unfit := redlock.UnfitError{Reason: backend.UnfitReplica, Other: "b", Text: "server is a replica", Err: io.EOF}
	check(unfit.Error() != "" && errors.Is(&unfit, redlock.ErrUnfit) && len(unfit.Unwrap()) > 0, "%v", &unfit)
	clock := redlock.ClockError{Reason: backend.ClockAhead, By: time.Second}
	check(clock.Error() != "", "a clock error says nothing")
}

func backendConfig() *quorum.Config {
	return &quorum.Config{
		Namespace: "api", Cluster: "api", PlainKeys: false, MaxTTL: 20 * time.Second, Quorum: 2,
		NodeTimeout: time.Second, ConnectWait: 2 * time.Second, DriftRate: 0.01, DriftFloor: 2 * time.Millisecond,
		CounterOnly: false, Logger: slog.New(slog.DiscardHandler),
	}
}

// renamed is a node under another name. What nodes say to each other is the
// project's own: the types of these methods cannot be named here.
type renamed struct {
	quorum.Node
	name string
}

func (r renamed) Name() string { return r.name }

func nodesInMemory(ctx context.Context) {
	n := memnode.New("a")
	client := n.Client()
	check(n.Name() == "a" && client.Name() == "a", "names")
	b, err := quorum.New([]quorum.Node{renamed{client, "b"}}, nil)
	must(err)
	lk, err := redlock.New(b, nil)
	must(err)
	_, err = lk.Init(ctx, nil)
	must(err)
	must(lk.Close(ctx))
	must(client.Close())

	n.Set("k", "v", time.Minute)
	value, ttl, ok := n.Get("k")
	check(ok && value == "v" && ttl > 0 && slices.Contains(n.Keys(), "k"), "the node forgot a key")
	restore := n.Snapshot()
	n.Delete("k")
	restore()
	check(slices.Contains(n.Keys(), "k"), "the snapshot lacks a key")
	must(n.Close())
}

func tokens() {
	t, err := fence.ParseToken("33")
	must(err)
	check(t.String() == "33" && t.Valid() && !(fence.MaxToken+1).Valid(), "token %v", t)
	_, err = fence.ParseToken("x")
	want(err, fence.ErrBadToken)

	newer := fence.Claim{Token: t, Shared: false}
	check(newer.String() == "exclusive token 33", "claim %v", newer)
	gate, err := fence.Gate{Exclusive: 32, Shared: 0}.Open(newer)
	must(err)
	must(gate.Check(newer))
	want(gate.Check(fence.Claim{Token: 34}), fence.ErrNotOpen)
	_, err = gate.Open(fence.Claim{Token: 32})
	want(err, fence.ErrStale)
	stale, ok := errors.AsType[*fence.StaleError](err)
	check(ok && stale.Is(fence.ErrStale) && stale.Error() != "", "%v", err)
	check(stale.Resource == "" && stale.Claim.Token == 32 && stale.Seen == newer, "%+v", stale)
}

func memoryGate(ctx context.Context) {
	g := memgate.New(10)
	w, err := g.Open(ctx, 1)
	must(err)
	must(w.Do(ctx, func(n *int) error { *n--; return nil }))
	r, err := g.OpenShared(ctx, 2)
	must(err)
	must(r.Do(ctx, func(n int) error { check(n == 9, "%d apples", n); return nil }))
}

func fileGate(ctx context.Context) {
	dir, err := os.MkdirTemp("", "redlock-api-")
	must(err)
	defer os.RemoveAll(dir)
	g := filegate.New(filepath.Join(dir, "stock"))
	w, err := g.Open(ctx, 1)
	must(err)
	must(w.WriteFile(ctx, []byte("9")))
	_, err = w.ReadFile(ctx)
	must(err)
	r, err := g.OpenShared(ctx, 2)
	must(err)
	data, err := r.ReadFile(ctx)
	must(err)
	check(string(data) == "9", "the file has %q", data)
	want(w.WriteFile(ctx, nil), fence.ErrStale)
}

// store is somebody's own.
type store struct{ s httpgate.Store }

func (s store) Enter(ctx context.Context, resource string, claim fence.Claim) (func(), error) {
	return s.s.Enter(ctx, resource, claim)
}

var _ httpgate.Store = store{}

func httpGate(ctx context.Context) {
	var refused int
	g, err := httpgate.New(func(r *http.Request) string { return strings.TrimPrefix(r.URL.Path, "/") }, &httpgate.Options{
		Store: store{&httpgate.Memory{}}, MissingStatus: http.StatusBadRequest,
		OnRefuse: func(r *http.Request, status int, err error) { refused++ },
	})
	must(err)
	server := httptest.NewServer(g.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		claim, ok := httpgate.ClaimOf(r.Context())
		fmt.Fprint(w, claim.Token, ok, r.Header.Get(httpgate.KeyHeader), r.Header.Get(httpgate.FenceHeader), r.Header.Get(httpgate.ModeHeader))
	})))
	defer server.Close()
	get := func(c *http.Client) *http.Response {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/stock", nil)
		must(err)
		resp, err := c.Do(r)
		must(err)
		must(resp.Body.Close())
		return resp
	}
	check(get(httpgate.Open(server.Client(), "stock", 2)).StatusCode == http.StatusOK, "a good token was refused")
	check(get(httpgate.OpenShared(nil, "stock", 3)).StatusCode == http.StatusOK, "a reader was refused")
	want(httpgate.Refused(get(httpgate.Open(nil, "stock", 1))), fence.ErrStale)
	check(get(http.DefaultClient).StatusCode == http.StatusBadRequest && refused == 2, "%d refused", refused)
}

func sqlGate(ctx context.Context) {
	db := sql.OpenDB(yes{})
	defer db.Close()
	_, err := db.ExecContext(ctx, sqlgate.Schema)
	must(err)
	for _, g := range []*sqlgate.Gate{
		sqlgate.New(nil),
		sqlgate.New(&sqlgate.Options{Placeholders: sqlgate.Placeholders(sqlgate.Dollar)}),
		sqlgate.New(&sqlgate.Options{Placeholders: sqlgate.Question, Insert: "INSERT IGNORE INTO redlock_gate VALUES (?, 0, 0, 0)"}),
	} {
		must(g.Do(ctx, db, "x", 2, func(tx *sql.Tx) error { return nil }))
		must(g.DoShared(ctx, db, "x", 3, func(tx *sql.Tx) error { return nil }))
		tx, err := db.BeginTx(ctx, nil)
		must(err)
		must(g.Open(ctx, tx, "x", 4))
		must(g.OpenShared(ctx, tx, "y", 5))
		must(tx.Commit())
	}
}

// yes is a database that does all it is told and has one row of everything.
type yes struct{}

func (yes) Connect(context.Context) (driver.Conn, error) { return yes{}, nil }
func (yes) Driver() driver.Driver                        { return nil }
func (yes) Prepare(string) (driver.Stmt, error)          { return yes{}, nil }
func (yes) Begin() (driver.Tx, error)                    { return yes{}, nil }
func (yes) Commit() error                                { return nil }
func (yes) Rollback() error                              { return nil }
func (yes) NumInput() int                                { return -1 }
func (yes) Exec([]driver.Value) (driver.Result, error)   { return driver.RowsAffected(1), nil }
func (yes) Query([]driver.Value) (driver.Rows, error)    { return nil, io.EOF }
func (yes) Close() error                                 { return nil }

func redisGate(ctx context.Context, urls []string) {
	_, err := redisgate.New(nil, "")
	want(err, redisgate.ErrBadKey)
	server := dial(urls[0])
	defer server.Close()
	conn := redisgate.Conn(server)
	_, err = conn.Do(ctx, "DEL", "redlock-gate:{api}", "stock:{api}")
	must(err)
	g, err := redisgate.New(conn, "api")
	must(err)
	w, err := g.Open(ctx, 2)
	must(err)
	reply, err := w.Do(ctx, "INCRBY", "stock:{api}", "9")
	must(err)
	check(reply == int64(9), "INCRBY says %v", reply)
	r, err := g.OpenShared(ctx, 3)
	must(err)
	_, err = r.Do(ctx, "GET", "stock:{api}")
	must(err)
	_, err = w.Do(ctx, "GET", "stock:{api}")
	want(err, fence.ErrStale)
	_, err = r.Do(ctx, "GET", "stock")
	want(err, redisgate.ErrBadKey)
}

func servers(ctx context.Context, urls []string) {
	n, err := redisnode.Open("rediss://user:password@localhost:7/1", &redisnode.Options{TLS: &tls.Config{ServerName: "redis.example"}})
	must(err)
	check(n.Name() == "localhost:7/1", "the node is %s", n.Name())
	must(n.Close()) // nothing was sent

	// The same servers by URL, and through a client of our own.
	o := config()
	o.Quorum = 0
	lk, err := redlock.Open(ctx, urls, o)
	must(err)
	_, err = lk.Init(ctx, nil)
	must(err)
	var nodes []quorum.Node
	for _, u := range urls {
		conn := dial(u)
		nodes = append(nodes, redisnode.New(conn, conn.address+"/0"))
	}
	c := backendConfig()
	c.Quorum = 0
	b, err := quorum.New(nodes, c)
	must(err)
	other, err := redlock.New(b, nil)
	must(err)

	l, err := lk.Acquire(ctx, "api", nil)
	must(err)
	_, err = other.TryAcquire(ctx, "api", nil)
	want(err, redlock.ErrHeld)
	go func() {
		time.Sleep(300 * time.Millisecond)
		must(l.Release(ctx))
	}()
	l, err = other.Acquire(ctx, "api", nil) // woken through Listen
	must(err)
	must(l.Release(ctx))
	must(other.Close(ctx))
	must(lk.Close(ctx))
}

// conn is somebody's own Redis client, as small as the contract of redisnode.Conn
// allows: one connection, replies in the order of the commands.
type conn struct {
	address string
	mu      sync.Mutex
	c       net.Conn
	err     error // why there is no connection any more
	waiting []chan reply
}

type reply struct {
	value any
	err   error
}

var _ redisnode.Conn = (*conn)(nil)

func dial(rawURL string) *conn {
	u, err := url.Parse(rawURL)
	must(err)
	c := &conn{address: u.Host}
	c.c, err = net.Dial("tcp", u.Host)
	must(err)
	go func() {
		r := bufio.NewReader(c.c)
		for {
			value, err := read(r)
			var refused serverError
			c.mu.Lock()
			if err != nil && !errors.As(err, &refused) {
				c.err = err
				for _, w := range c.waiting {
					w <- reply{nil, err}
				}
				c.waiting = nil
				c.mu.Unlock()
				return
			}
			c.waiting[0] <- reply{value, err}
			c.waiting = c.waiting[1:]
			c.mu.Unlock()
		}
	}()
	return c
}

func (c *conn) Do(ctx context.Context, args ...string) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", redisnode.ErrNotSent, err)
	}
	answer := make(chan reply, 1)
	c.mu.Lock()
	if c.err != nil {
		c.mu.Unlock()
		return nil, fmt.Errorf("%w: %w", redisnode.ErrNotSent, c.err)
	}
	c.waiting = append(c.waiting, answer)
	_, err := io.WriteString(c.c, command(args))
	c.mu.Unlock()
	if err != nil {
		return nil, err
	}
	select {
	case r := <-answer:
		return r.value, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *conn) Listen(ctx context.Context, channel string, ready func(), got func(message string)) error {
	sub, err := net.Dial("tcp", c.address)
	if err != nil {
		return err
	}
	defer sub.Close()
	defer context.AfterFunc(ctx, func() { sub.Close() })()
	if _, err := io.WriteString(sub, command([]string{"SUBSCRIBE", channel})); err != nil {
		return err
	}
	r := bufio.NewReader(sub)
	for {
		value, err := read(r)
		if err != nil {
			return err
		}
		switch push := value.([]any); push[0] {
		case "subscribe":
			ready()
		case "message":
			got(push[2].(string))
		}
	}
}

func (c *conn) Close() error { return c.c.Close() }

func command(args []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, a := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(a), a)
	}
	return b.String()
}

type serverError string

func (e serverError) Error() string { return string(e) }

// read reads one reply of the Redis protocol, version 2.
func read(r *bufio.Reader) (any, error) {
	line, err := r.ReadString('\n')
	if err != nil {
		return nil, err
	}
	kind, line := line[0], strings.TrimRight(line[1:], "\r\n")
	n, _ := strconv.ParseInt(line, 10, 64)
	switch kind {
	case '+':
		return line, nil
	case '-':
		return nil, serverError(line)
	case ':':
		return n, nil
	case '$':
		if n < 0 {
			return nil, nil
		}
		text := make([]byte, n+2)
		_, err := io.ReadFull(r, text)
		return string(text[:n]), err
	case '*':
		if n < 0 {
			return nil, nil
		}
		list := make([]any, n)
		for i := range list {
			var refused serverError
			if list[i], err = read(r); errors.As(err, &refused) {
				list[i] = refused
			} else if err != nil {
				return nil, err
			}
		}
		return list, nil
	}
	return nil, fmt.Errorf("a reply begins with %q", kind)
}

// inTests runs what a test function would.
func inTests() {
	result := testing.Benchmark(func(b *testing.B) {
		lk, service := locktest.New(b, 3, config())
		other := service.Open(b, config())
		service.Nodes[0].Down(true) // one of three may be missing
		must(lk.Do(b.Context(), "x", nil, func(ctx context.Context, l *redlock.Lease) error {
			_, err := other.TryAcquire(b.Context(), "x", nil)
			want(err, redlock.ErrHeld)
			return nil
		}))
	})
	check(result.N > 0, "nothing was run")
}
