// Command api uses everything that the packages of the released version export:
// every function, method, type, field, constant and option. Later versions have to
// build it and run it, so nothing here is changed to suit them.
//
// It runs on nodes in memory. With REDLOCK_NODES, as `redlock up` prints it, it
// uses those servers as well. It prints "ok" and leaves with 0, or says what went
// wrong and leaves with 1.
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
	"sync/atomic"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/backend/backendtest"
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

// is compiles only while v has exactly the type T.
func is[T any](v T) T { return v }

// ---- package redlock -------------------------------------------------------

// config has every option of redlock.Open.
func config() *redlock.Options {
	return &redlock.Options{
		Namespace: "api", Cluster: "api", PlainKeys: false,
		TTL: 5 * time.Second, MaxTTL: 20 * time.Second, Quorum: 2,
		NodeTimeout: time.Second, ConnectWait: 2 * time.Second,
		DriftRate: 0.01, DriftFloor: 2 * time.Millisecond, CounterOnly: false,
		Logger: slog.New(slog.DiscardHandler), Observer: redlock.Observer(observe),
	}
}

var events atomic.Int64

func observe(e redlock.Event) {
	switch is[redlock.EventKind](e.Kind) {
	case redlock.EventAcquired, redlock.EventAttemptLost, redlock.EventExtended, redlock.EventExtendFailed,
		redlock.EventLost, redlock.EventReleased, redlock.EventVanished, redlock.EventNodeUp, redlock.EventNodeDown,
		redlock.EventNodeQuarantined, redlock.EventNodeLifted, redlock.EventNodeRefused, redlock.EventClockMoved,
		redlock.EventNodeAccepted, redlock.EventSuspended:
		events.Add(1)
	}
}

// inMemory returns a Locker over three nodes that are new.
func inMemory(ctx context.Context) (*redlock.Locker, []*memnode.Node) {
	nodes := []*memnode.Node{memnode.New("a"), memnode.New("b"), memnode.New("c")}
	b, err := quorum.New([]quorum.Node{nodes[0], nodes[1], nodes[2]}, backendConfig())
	must(err)
	lk, err := redlock.New(metered{b}, &redlock.Options{TTL: 5 * time.Second})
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
	refusal, ok := errors.AsType[*redlock.QuorumError](err)
	check(ok, "%T is no QuorumError", err)
	is[redlock.Vote](refusal.Votes[0])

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
	is[*redlock.Leases](set)
	check(slices.Equal(set.Names(), []string{"account/7", "account/9"}), "names %v", set.Names())
	check(set.Token("account/7").Valid() && !set.TokenByClock(), "token %v", set.Token("account/7"))
	check(time.Until(set.Deadline()) > 0 && set.Context().Err() == nil, "the set is over")
	must(set.Extend(ctx))

	_, err = lk.AcquireAll(ctx, []string{"account/8", "account/9"}, &redlock.AcquireOptions{Wait: redlock.NoWait})
	want(err, redlock.ErrHeld)
	failed, ok := errors.AsType[*redlock.LeasesError](err)
	check(ok && failed.Op == "acquire" && len(failed.Unwrap()) == 1 && failed.Error() != "", "%v", err)
	one := is[redlock.NameError](failed.Failed[0])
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
	check(is[redlock.Status](status).Held && status.Owner == "me", "status %+v", status)
	all, err := lk.List(ctx, "dep*")
	must(err)
	check(len(all) == 1, "%d locks are listed", len(all))
	states := is[[]redlock.NodeState](lk.Nodes(ctx))
	check(states[0].Standing == "ok", "node is %s", states[0].Standing)
	findings, err := lk.Doctor(ctx)
	must(err)
	for _, f := range is[[]redlock.Finding](findings) {
		switch is[redlock.Severity](f.Severity) {
		case redlock.SeverityOK, redlock.SeverityHint, redlock.SeverityWarning:
		case redlock.SeverityFailure:
			panic(f.Text)
		}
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

// ---- package backend -------------------------------------------------------

// metered is what somebody may put around a backend, to count. It has every
// method of the contract, and calls every one.
type metered struct{ b backend.Backend }

var _ backend.Backend = metered{}

func (m metered) Acquire(ctx context.Context, r backend.Request) (backend.Lease, error) {
	l, err := m.b.Acquire(ctx, r)
	if err != nil {
		return nil, err
	}
	return meteredLease{l}, nil
}

func (m metered) Resume(ctx context.Context, handle string, r backend.Request) (backend.Lease, error) {
	return m.b.Resume(ctx, handle, r)
}

func (m metered) ReleaseHandle(ctx context.Context, handle string) error {
	return m.b.ReleaseHandle(ctx, handle)
}

func (m metered) Inspect(ctx context.Context, name string) (backend.Status, error) {
	return m.b.Inspect(ctx, name)
}

func (m metered) List(ctx context.Context, pattern string) ([]backend.Status, error) {
	return m.b.List(ctx, pattern)
}

func (m metered) Break(ctx context.Context, name string, now bool) error {
	return m.b.Break(ctx, name, now)
}

func (m metered) Nodes(ctx context.Context) []backend.NodeState { return m.b.Nodes(ctx) }

func (m metered) Doctor(ctx context.Context) ([]backend.Finding, error) { return m.b.Doctor(ctx) }

func (m metered) Init(ctx context.Context, o backend.InitOptions) []backend.NodeState {
	return m.b.Init(ctx, o)
}

func (m metered) CheckName(name string) error { return m.b.CheckName(name) }

func (m metered) Limits() backend.Limits { return m.b.Limits() }

func (m metered) Close(ctx context.Context) error { return m.b.Close(ctx) }

type meteredLease struct{ l backend.Lease }

var _ backend.Lease = meteredLease{}

func (m meteredLease) Token() fence.Token                { return m.l.Token() }
func (m meteredLease) TokenByClock() bool                { return m.l.TokenByClock() }
func (m meteredLease) Deadline() time.Time               { return m.l.Deadline() }
func (m meteredLease) Extend(ctx context.Context) error  { return m.l.Extend(ctx) }
func (m meteredLease) StopRenewal()                      { m.l.StopRenewal() }
func (m meteredLease) Release(ctx context.Context) error { return m.l.Release(ctx) }
func (m meteredLease) Handle() (string, error)           { return m.l.Handle() }

// contract uses a backend without a Locker.
func contract(ctx context.Context) {
	q, err := quorum.New([]quorum.Node{memnode.New("a")}, nil)
	must(err)
	is[*quorum.Backend](q)
	check(q.Init(ctx, backend.InitOptions{Force: false, Durable: false, Forgetful: false})[0].Err == nil, "the node is not declared")
	must(q.CheckName("deploy"))
	limits := is[backend.Limits](q.Limits())
	check(limits.MinTTL == quorum.MinTTL && limits.MaxTTL == 30*time.Second, "limits %+v", limits)
	l, err := q.Acquire(ctx, backend.Request{
		Name: "deploy", Mode: backend.Exclusive, TTL: time.Second, MinValidity: 100 * time.Millisecond, Owner: "me",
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
	l, err = q.Resume(ctx, again, backend.Request{TTL: time.Second})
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
	// It is for servers: `redlock init --reconfigure` of cli.sh.
	is[func(context.Context, []quorum.Node) ([]backend.NodeState, error)](q.Reconfigure)
	must(q.Close(ctx))
	_, err = q.Acquire(ctx, backend.Request{Name: "deploy", TTL: time.Second})
	want(err, backend.ErrClosed)
}

// reports has what a program reads of errors, events and answers.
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
	for _, o := range []backend.Outcome{
		backend.OutcomeGranted, backend.OutcomeRefused, backend.OutcomeSilent, backend.OutcomeFailed, backend.OutcomeOpen,
		backend.OutcomeQuarantined, backend.OutcomeUnasked,
	} {
		check(o != "", "an outcome is empty")
	}

	unfit := redlock.UnfitError{Reason: backend.UnfitReplica, Other: "b", Text: "server is a replica", Err: io.EOF}
	check(unfit.Error() != "" && errors.Is(&unfit, redlock.ErrUnfit) && len(unfit.Unwrap()) > 0, "%v", &unfit)
	for _, r := range []backend.UnfitReason{
		backend.UnfitVersion, backend.UnfitMode, backend.UnfitReplica, backend.UnfitEviction, backend.UnfitPersistence,
		backend.UnfitSameServer, backend.UnfitPermission,
	} {
		check(r != "", "a reason is empty")
	}
	is[*backend.UnfitError](&unfit)
	clock := redlock.ClockError{Reason: backend.ClockAhead, By: time.Second}
	is[*backend.ClockError](&clock)
	check(clock.Error() != "", "a clock error says nothing")
	for _, r := range []backend.ClockReason{
		backend.ClockAhead, backend.ClockBehind, backend.ClockFrozen, backend.ClockMoved, backend.ClockUndecided,
	} {
		check(r != "", "a reason is empty")
	}

	e := backend.Event{Kind: backend.EventAcquired, Name: "x", Node: "a", Token: 1, Took: time.Second, Err: nil}
	observe(e)
	for _, k := range []backend.EventKind{
		backend.EventAcquired, backend.EventAttemptLost, backend.EventExtended, backend.EventExtendFailed, backend.EventLost,
		backend.EventReleased, backend.EventVanished, backend.EventNodeUp, backend.EventNodeDown, backend.EventNodeQuarantined,
		backend.EventNodeLifted, backend.EventNodeRefused, backend.EventClockMoved, backend.EventNodeAccepted, backend.EventSuspended,
	} {
		check(k != "", "an event is empty")
	}

	w := redlock.Wait{Attempts: 1, Position: -1, Owner: "me", Readers: 0, Remaining: time.Second, Quarantined: []string{"a"}, Err: io.EOF}
	next := redlock.Waiter{Owner: "me", Mode: backend.Mode(backend.Shared), Since: time.Now()}
	status := redlock.Status{
		Name: "x", Held: true, Partial: false, Foreign: false, Broken: false, Owner: "me", Readers: 0, Token: 1, Since: time.Now(),
		Remaining: time.Second, NoTTL: false, Line: []backend.Waiter{next}, Waiting: 1, Votes: []backend.Vote{vote},
	}
	node := backend.NodeState{
		Node: "a", Standing: "ok", Left: 0, Durable: false, HasRecords: true, ByClock: false, RunID: "id", Version: "7.0", Err: nil,
	}
	f := backend.Finding{Node: "a", Check: "version", Severity: backend.SeverityOK, Text: "", Remedy: "", Err: nil}
	check(w.Position < 0 && status.Held && node.HasRecords && f.Check != "", "a field is lost")
	check(backend.Severity(backend.SeverityHint) != backend.SeverityWarning && backend.SeverityFailure != "", "severities")
}

// ---- packages quorum and memnode -------------------------------------------

func backendConfig() *quorum.Config {
	return &quorum.Config{
		Namespace: "api", Cluster: "api", PlainKeys: false, MaxTTL: 20 * time.Second, Quorum: 2,
		NodeTimeout: time.Second, ConnectWait: 2 * time.Second, DriftRate: 0.01, DriftFloor: 2 * time.Millisecond,
		CounterOnly: false, Logger: slog.New(slog.DiscardHandler), Observer: observe,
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
	for _, method := range []any{
		quorum.Node.Name, quorum.Node.Hello, quorum.Node.Call, quorum.Node.Watch, quorum.Node.Tokens, quorum.Node.Configure,
		quorum.Node.Scan, quorum.Node.Line, quorum.Node.Examine, quorum.Node.Listen, quorum.Node.Close,
		(*memnode.Node).Hello, (*memnode.Node).Call, (*memnode.Node).Watch, (*memnode.Node).Tokens, (*memnode.Node).Configure,
		(*memnode.Node).Scan, (*memnode.Node).Line, (*memnode.Node).Examine, (*memnode.Node).Listen,
		(*memnode.Client).Hello, (*memnode.Client).Call, (*memnode.Client).Watch, (*memnode.Client).Tokens, (*memnode.Client).Configure,
		(*memnode.Client).Scan, (*memnode.Client).Line, (*memnode.Client).Examine, (*memnode.Client).Listen,
	} {
		check(method != nil, "a method is missing")
	}

	n := memnode.New("a")
	client := is[*memnode.Client](n.Client())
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
	n.Freeze()
	n.Thaw()
	n.Delay(time.Millisecond)
	n.DropReplies(false)
	n.DropPushes(false)
	n.CutListeners()
	n.ShiftClock(time.Second)
	n.Durable(true)
	n.Promote()
	n.Restart(true)
	n.Wipe()
	n.Down(true)
	for _, err := range []error{memnode.ErrDown, memnode.ErrReset, memnode.ErrClosed} {
		check(err != nil, "an error is missing")
	}
	must(n.Close())
}

// ---- package fence and the gates -------------------------------------------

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
	g := is[*memgate.Gate[int]](memgate.New(10))
	w, err := g.Open(ctx, 1)
	must(err)
	must(is[*memgate.Writer[int]](w).Do(ctx, func(n *int) error { *n--; return nil }))
	r, err := g.OpenShared(ctx, 2)
	must(err)
	must(is[*memgate.Reader[int]](r).Do(ctx, func(n int) error { check(n == 9, "%d apples", n); return nil }))
}

func fileGate(ctx context.Context) {
	dir, err := os.MkdirTemp("", "redlock-api-")
	must(err)
	defer os.RemoveAll(dir)
	g := is[*filegate.Gate](filegate.New(filepath.Join(dir, "stock")))
	w, err := g.Open(ctx, 1)
	must(err)
	must(is[*filegate.Writer](w).WriteFile(ctx, []byte("9")))
	_, err = w.ReadFile(ctx)
	must(err)
	r, err := g.OpenShared(ctx, 2)
	must(err)
	data, err := is[*filegate.Reader](r).ReadFile(ctx)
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
	is[func(*httpgate.Memory, context.Context, string, fence.Claim) (func(), error)]((*httpgate.Memory).Enter)
	var refused int
	g, err := httpgate.New(func(r *http.Request) string { return strings.TrimPrefix(r.URL.Path, "/") }, &httpgate.Options{
		Store: store{&httpgate.Memory{}}, MissingStatus: http.StatusBadRequest,
		OnRefuse: func(r *http.Request, status int, err error) { refused++ },
	})
	must(err)
	server := httptest.NewServer(is[*httpgate.Gate](g).Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
	if len(urls) == 0 {
		is[func(redisgate.Conn, context.Context, ...string) (any, error)](redisgate.Conn.Do)
		is[func(*redisgate.Gate, context.Context, fence.Token) (*redisgate.Writer, error)]((*redisgate.Gate).Open)
		is[func(*redisgate.Gate, context.Context, fence.Token) (*redisgate.Reader, error)]((*redisgate.Gate).OpenShared)
		is[func(*redisgate.Writer, context.Context, string, string, ...string) (any, error)]((*redisgate.Writer).Do)
		is[func(*redisgate.Reader, context.Context, string, string, ...string) (any, error)]((*redisgate.Reader).Do)
		return
	}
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

// ---- package redisnode -----------------------------------------------------

func servers(ctx context.Context, urls []string) {
	is[func(redisnode.Conn, context.Context, ...string) (any, error)](redisnode.Conn.Do)
	is[func(redisnode.Conn, context.Context, string, func(), func(string)) error](redisnode.Conn.Listen)
	is[func(redisnode.Conn) error](redisnode.Conn.Close)
	for _, method := range []any{
		(*redisnode.Node).Hello, (*redisnode.Node).Call, (*redisnode.Node).Watch, (*redisnode.Node).Tokens, (*redisnode.Node).Configure,
		(*redisnode.Node).Scan, (*redisnode.Node).Line, (*redisnode.Node).Examine, (*redisnode.Node).Listen,
	} {
		check(method != nil, "a method is missing")
	}
	n, err := redisnode.Open("rediss://user:password@localhost:7/1", &redisnode.Options{TLS: &tls.Config{ServerName: "redis.example"}})
	must(err)
	check(n.Name() == "localhost:7/1", "the node is %s", n.Name())
	must(n.Close()) // nothing was sent
	if len(urls) == 0 {
		is[func(redisnode.Conn, string) *redisnode.Node](redisnode.New)
		is[error](redisnode.ErrNotSent)
		return
	}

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

// ---- packages locktest and backendtest ------------------------------------------------------

// inTests runs what a test function would.
func inTests() {
	is[func(*testing.T, backendtest.Harness)](backendtest.Run)
	check(backendtest.Harness{Open: func(*testing.T) backend.Backend { return nil }}.Open != nil, "a field is lost")

	result := testing.Benchmark(func(b *testing.B) {
		lk, service := locktest.New(b, 3, config())
		other := is[*locktest.Service](service).Open(b, config())
		is[[]*memnode.Node](service.Nodes)[0].Down(true) // one of three may be missing
		for b.Loop() {
			must(lk.Do(b.Context(), "x", nil, func(ctx context.Context, l *redlock.Lease) error {
				_, err := other.TryAcquire(b.Context(), "x", nil)
				want(err, redlock.ErrHeld)
				return nil
			}))
		}
	})
	check(result.N > 0, "nothing was run")
}
