package difftest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/rueidis"

	"example.com/redlock/internal/monotime/hostclock"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

func TestMain(m *testing.M) { fixture.Main(m, 16) }

const (
	// patience bounds a wait for what must happen.
	patience = fixture.Patience
	// brief is the time limit of a call that is expected to fail, or is repeated if it does.
	brief = 500 * time.Millisecond
	// outlastsConnection is a silence in which a node gives up its connection, and also its next login.
	outlastsConnection = 3 * time.Second
	// longTTL, in milliseconds, outlasts a test on a server whose clock runs.
	longTTL = 60_000
)

const (
	idA = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"
	idB = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"
)

// realNode is a real server with a node on it.
type realNode struct {
	t      testing.TB
	server *redisserver.Server
	raw    rueidis.Client
	node   *redisnode.Node
	keys   protocol.Keyspace
	guard  string
	began  time.Time // before the first lease
}

func setUp(t testing.TB) *realNode { return setUpOn(t, startServer(t)) }

func setUpOn(t testing.TB, server *redisserver.Server) *realNode {
	t.Helper()
	raw := fixture.Connect(t, server.Addr())
	t.Cleanup(raw.Close)
	f := &realNode{t: t, server: server, raw: raw, keys: protocol.Keyspace{Namespace: "redlock"}}
	f.node = f.open(server.URL())
	f.hello()
	f.began = time.Now()
	return f
}

func startServer(t testing.TB, args ...string) *redisserver.Server {
	t.Helper()
	return fixture.StartServer(t, redisserver.Options{Args: args})
}

func (f *realNode) open(url string) *redisnode.Node {
	f.t.Helper()
	n, err := fixture.OpenNode(url, nil)
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { n.Close() })
	return n
}

func (f *realNode) hello() {
	f.t.Helper()
	h, err := f.node.Hello(f.t.Context(), protocol.Hello{Keys: f.keys, Conf: usualConf, Intent: protocol.IntentDeclareNew})
	if err != nil {
		f.t.Fatal(err)
	}
	f.guard = h.Guard
}

// call makes Expires of TTL, where it is missing.
func (f *realNode) call(ops ...protocol.Op) *protocol.Call {
	ops = slices.Clone(ops)
	for i := range ops {
		ops[i].Expires = cmp.Or(ops[i].Expires, time.Now().UnixMilli()+ops[i].TTL)
	}
	return &protocol.Call{Keys: f.keys, Guard: f.guard, MaxTTL: 2 * longTTL, Clocks: hostclock.Read(time.Now()), Ops: ops}
}

// answers carries ops out and fails the test if that is not possible.
func (f *realNode) answers(ops ...protocol.Op) []protocol.Answer {
	f.t.Helper()
	r, err := f.node.Call(f.t.Context(), f.call(ops...))
	if err != nil {
		f.t.Fatal(err)
	}
	return r.Answers
}

// want carries one operation out and compares the code of its answer.
func (f *realNode) want(code protocol.Code, op protocol.Op) protocol.Answer {
	f.t.Helper()
	a := f.answers(op)[0]
	if a.Code != code {
		f.t.Fatalf("%+v: got %+v, want %v", op, a, code)
	}
	return a
}

// try carries one operation out within d.
func try(f *realNode, n *redisnode.Node, d time.Duration, op protocol.Op) error {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	_, err := n.Call(ctx, f.call(op))
	return err
}

func (f *realNode) do(args ...string) string {
	f.t.Helper()
	m, err := f.raw.Do(f.t.Context(), f.raw.B().Arbitrary(args...).Build()).ToMessage()
	if err != nil && !rueidis.IsRedisNil(err) {
		f.t.Fatalf("%q returned %v, want no error", args, err)
	}
	if n, err := m.AsInt64(); err == nil {
		return fmt.Sprint(n)
	}
	s, _ := m.ToString()
	return s
}

func acquire(id string, ttl int64) protocol.Op {
	return protocol.Op{Kind: protocol.Acquire, Name: "x", ID: id, TTL: ttl}
}

func op(kind protocol.Kind, id string) protocol.Op {
	return protocol.Op{Kind: kind, Name: "x", ID: id, TTL: longTTL, Won: true}
}

// waitFor has a writer of clientA wait in the queue for the name.
func waitFor(name, waiter string, ticket uint64) protocol.Op {
	return protocol.Op{Kind: protocol.Enter, Name: name, Place: protocol.Place{Waiter: waiter, Client: clientA}.String(), Ticket: ticket}
}

// as returns o as an operation of another kind, for the lease id.
func as(kind protocol.Kind, id string, o protocol.Op) protocol.Op {
	o.Kind, o.ID = kind, id
	return o
}

func codesOf(answers []protocol.Answer) (codes string) {
	for _, a := range answers {
		codes += string(a.Code)
	}
	return codes
}

func wantCallError(t testing.TB, err error, sent, denied bool) {
	t.Helper()
	var call *protocol.CallError
	if !errors.As(err, &call) || call.Sent != sent || call.Denied != denied {
		t.Errorf("%v: got %+v, want sent %v, denied %v", err, call, sent, denied)
	}
}

// Faults: B77.
func TestEachOperationSurvivesAScriptFlush(t *testing.T) {
	f := setUp(t)
	for _, o := range []protocol.Op{acquire(idA, longTTL), op(protocol.Extend, idA), op(protocol.Release, idA)} {
		f.do("SCRIPT", "FLUSH")
		if a := f.answers(o)[0]; a.Code != protocol.Granted && a.Code != protocol.Done {
			t.Errorf("%+v: got %+v", o, a)
		}
	}
	f.do("SCRIPT", "FLUSH")
	f.hello()
}

// A frame that arrives twice is no second vote, and changes nothing. A replace may be repeated.
// Faults: B05, B06.
func TestOperationsThatArriveTwice(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL))
	f.want(protocol.Refused, acquire(idA, 90_000))
	f.wantRemaining(longTTL)
	for _, ttl := range []int64{80_000, 110_000, 30_000} {
		f.want(protocol.Granted, protocol.Op{Kind: protocol.Replace, Name: "x", ID: idA, NewID: idB, TTL: ttl})
	}
	f.wantRemaining(110_001) // a script may read the clock in two milliseconds
}

func (f *realNode) awaitExpiry() {
	f.t.Helper()
	await.True(f.t, patience, "the lease expires", func() bool { return f.do("EXISTS", f.keys.Lease("x")) == "0" })
}

// wantRemaining checks the key's remaining time: at most ms, and less only by what has passed.
func (f *realNode) wantRemaining(ms int64) {
	f.t.Helper()
	const rounding = 4
	var left int64
	fmt.Sscan(f.do("PTTL", f.keys.Lease("x")), &left)
	if left > ms || left < ms-time.Since(f.began).Milliseconds()-rounding {
		f.t.Errorf("%d ms left, want %d", left, ms)
	}
}

// Faults: B13, B104.
func TestOnlyTheOwnerReleasesAndExtends(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL))
	f.do("PEXPIRE", f.keys.Lease("x"), "20")
	f.awaitExpiry()
	f.want(protocol.Granted, acquire(idB, longTTL))
	for _, kind := range []protocol.Kind{protocol.Release, protocol.Extend} {
		if a := f.want(protocol.Held, op(kind, idA)); a.Holder != idB {
			t.Errorf("holder %q", a.Holder)
		}
	}
	f.want(protocol.Held, protocol.Op{Kind: protocol.Inspect, Name: "x"})
	// An id that the holder's begins with is another id.
	f.want(protocol.Held, op(protocol.Release, idB[:31]))
}

// Faults: B25.
func TestExtendAndReleaseOfAnExpiredLease(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL))
	f.do("PEXPIRE", f.keys.Lease("x"), "20")
	f.awaitExpiry()
	f.want(protocol.Absent, op(protocol.Extend, idA))
	f.want(protocol.Absent, op(protocol.Release, idA))
	f.want(protocol.Absent, protocol.Op{Kind: protocol.Inspect, Name: "x"})
}

// Faults: B32, B34.
func TestRemainingTimeIsInMilliseconds(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL))
	f.wantRemaining(longTTL)
	extend := op(protocol.Extend, idA)
	extend.TTL = 90_000
	f.want(protocol.Done, extend)
	f.wantRemaining(90_000)
	extend.TTL = 1 // never shortens
	f.want(protocol.Done, extend)
	f.wantRemaining(90_000)
	f.want(protocol.Stale, protocol.Op{Kind: protocol.Acquire, Name: "y", ID: idA, TTL: -10})
	if f.do("EXISTS", f.keys.Lease("y")) != "0" {
		t.Error("a frame that was read late left a key")
	}
}

// A call costs the server no more commands
// than the protocol needs: also for names that nobody waits for, while somebody
// waits for another.
// Faults: B35.
func TestACallCostsNoNeedlessCommand(t *testing.T) {
	f := setUp(t)
	const n = 16
	var acquires, extensions, releases []protocol.Op
	for i := range n {
		name := fmt.Sprint("n", i)
		acquires = append(acquires, protocol.Op{Kind: protocol.Acquire, Name: name, ID: idA, TTL: longTTL})
		extensions = append(extensions, as(protocol.Extend, idA, acquires[i]))
		releases = append(releases, protocol.Op{Kind: protocol.Release, Name: name, ID: idA, Won: true})
	}
	listen(f, f.node)
	f.answers(acquire(idB, longTTL), waitFor("x", waiterA, 1))
	costs := func(want string, ops ...protocol.Op) {
		t.Helper()
		f.beginCount()
		f.answers(ops...)
		f.wantStats(want)
	}
	costs("exists=16 get=1 info=1 mget=1 set=32 time=1 zadd=1 zmscore=1", acquires...)
	costs("evalsha=1 exists=1 get=2 info=1 mget=2 pexpire=16 set=16 time=2", extensions...)
	costs("del=1 evalsha=1 exists=1 mget=1", releases...)
	costs("del=1 evalsha=1 exists=2 get=1 publish=1 time=1 zrange=1 zscore=2", op(protocol.Release, idB))

	wantUnmerged := func() {
		t.Helper()
		f.hello()
		costs("exists=16 get=1 getrange=16 info=1 set=32 time=1 zadd=16 zscore=16", acquires...)
		costs("evalsha=1 exists=1 get=34 info=1 pexpire=16 set=16 time=2", extensions...)
		costs("del=1 evalsha=1 exists=1 get=16", releases...)
	}
	f.do("ACL", "SETUSER", "default", "-mget")
	wantUnmerged()
	f.do("ACL", "SETUSER", "default", "+mget", "-zmscore")
	wantUnmerged()
	f.do("ACL", "SETUSER", "default", "+zmscore")
	f.hello()
	f.keys.Plain = true
	costs("exists=16 get=1 getrange=16 info=1 set=32 time=1 zadd=16 zscore=16", acquires...)
}

// Releases share one DEL, but only the first of a lease finds it.
func TestTwoReleasesOfALeaseInOneCall(t *testing.T) {
	f := setUp(t)
	f.answers(acquire(idA, longTTL))
	got := f.answers(op(protocol.Release, idA), op(protocol.Release, idA))
	if got[0].Code != protocol.Done || got[1].Code != protocol.Absent {
		t.Errorf("got the answers %+v, want Done and Absent", got)
	}
}

// The value is larger than a reply may be. It must not cost the frames beside it their connection.
func TestAHugeValueAmongMergedFrames(t *testing.T) {
	f := setUp(t)
	f.do("SETRANGE", f.keys.Lease("x"), fmt.Sprint(65<<20), "!")
	for _, name := range []string{"y", "z"} {
		beside := acquire(idB, longTTL)
		beside.Name = name
		if got := codesOf(f.answers(acquire(idA, longTTL), beside)); got != "RG" {
			t.Errorf("beside %s: %s", name, got)
		}
	}
	if calls := f.stats(); calls["mget"] != 1 {
		t.Errorf("want the value to be sent once: %v", calls)
	}
}

// A connection decodes all answers into the same memory.
func TestAnswersOfSuccessiveCallsDoNotMix(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL))
	held := f.answers(inspect())
	if got := f.answers(op(protocol.Release, idA))[0]; got != (protocol.Answer{Code: protocol.Done}) {
		t.Errorf("the release has parts of the answer before it: %+v", got)
	}
	if held[0].Code != protocol.Held {
		t.Errorf("the release has changed the answer before it: %+v", held[0])
	}
}

// stats returns how often the server ran each command since CONFIG RESETSTAT.
func (f *realNode) stats() map[string]int {
	calls := map[string]int{}
	for _, m := range regexp.MustCompile(`cmdstat_(.*):calls=(\d+)`).FindAllStringSubmatch(f.do("INFO", "commandstats"), -1) {
		calls[m[1]], _ = strconv.Atoi(m[2])
	}
	delete(calls, "config|resetstat")
	delete(calls, "ping")
	return calls
}

// beginCount starts the count that wantStats ends. The server admits no new connection meanwhile, because a slow
// answer makes the node probe it on one.
func (f *realNode) beginCount() {
	f.do("CONFIG", "SET", "maxclients", "1")
	f.do("CONFIG", "RESETSTAT")
}

func (f *realNode) wantStats(want string) {
	f.t.Helper()
	defer f.do("CONFIG", "SET", "maxclients", "100")
	var list []string
	for name, calls := range f.stats() {
		list = append(list, fmt.Sprint(name, "=", calls))
	}
	slices.Sort(list)
	if s := strings.Join(list, " "); s != want {
		f.t.Errorf("commands %s\n    want %s", s, want)
	}
}

func TestOutOfMemory(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL/2))
	f.do("CONFIG", "SET", "maxmemory", "1")
	if a := f.want(protocol.Failed, acquire(idB, longTTL)); !strings.Contains(a.Err, "OOM") {
		t.Errorf("got the answer %+v, want an OOM error", a)
	}
	f.want(protocol.Failed, protocol.Op{Kind: protocol.Acquire, Name: "y", ID: idB, TTL: longTTL})
	f.want(protocol.Done, op(protocol.Extend, idA))
	f.wantRemaining(longTTL)
	raise := protocol.Op{Kind: protocol.Raise, Name: "x", ID: idA, Token: 1000}
	f.want(protocol.Done, raise)
	f.want(protocol.Done, op(protocol.Release, idA))
	f.do("CONFIG", "SET", "maxmemory", "0")
	if a := f.want(protocol.Granted, acquire(idB, longTTL)); a.Counter != raise.Token {
		t.Errorf("counter %d after a raise to %d", a.Counter, raise.Token)
	}
	if f.do("EXISTS", f.keys.Lease("y")) != "0" {
		t.Error("a refused acquire left a key")
	}
}

// Without memory the server refuses new leases. Those that exist are extended, handed over and
// released, alone or shared, and a waiter leaves the queue.
func TestLeasesThatExistOutOfMemory(t *testing.T) {
	const idC, idD = "cccccccccccccccccccccccccccccccc", "dddddddddddddddddddddddddddddddd"
	f := setUp(t)
	shared := func(kind protocol.Kind, id string) protocol.Op {
		return protocol.Op{Kind: kind, Name: "shared", ID: id, TTL: longTTL, Mode: protocol.Shared}
	}
	f.want(protocol.Granted, shared(protocol.Acquire, idA))
	f.want(protocol.Granted, shared(protocol.Acquire, idB))
	for _, name := range []string{"alone", "broken", "awaited"} {
		f.want(protocol.Granted, protocol.Op{Kind: protocol.Acquire, Name: name, ID: idA, TTL: longTTL})
	}
	f.want(protocol.Held, waitFor("awaited", waiterA, 1))
	f.do("CONFIG", "SET", "maxmemory", "1")

	// One in a call: what one has written lets the next one write.
	f.want(protocol.Done, shared(protocol.Extend, idA))
	raise := shared(protocol.Raise, idA)
	raise.Token = 1000
	f.want(protocol.Done, raise)
	replace := shared(protocol.Replace, idB)
	replace.NewID = idC
	f.want(protocol.Granted, replace)
	f.want(protocol.Granted, protocol.Op{Kind: protocol.Replace, Name: "alone", ID: idA, NewID: idD, TTL: longTTL})
	f.want(protocol.Done, protocol.Op{Kind: protocol.Break, Name: "broken", ID: idA})
	f.want(protocol.Broken, protocol.Op{Kind: protocol.Extend, Name: "broken", ID: idA, TTL: longTTL})
	f.want(protocol.Held, as(protocol.Release, idB, waitFor("awaited", waiterA, 1)))
	f.want(protocol.Done, shared(protocol.Release, idA))
	f.want(protocol.Done, protocol.Op{Kind: protocol.Break, Name: "shared", ID: protocol.SharedHolder, Now: true})
	f.want(protocol.Done, protocol.Op{Kind: protocol.Release, Name: "awaited", ID: idA})

	for _, op := range []protocol.Op{shared(protocol.Acquire, idD), acquire(idB, longTTL), waitFor("alone", waiterA, 1)} {
		if a := f.want(protocol.Failed, op); !strings.Contains(a.Err, "OOM") {
			t.Errorf("%+v got the answer %+v, want an OOM error", op, a)
		}
	}
}

// A server without memory is put in quarantine, given another configuration, and votes
// again when its time is over.
func TestQuarantineOutOfMemory(t *testing.T) {
	f := setUpOn(t, startServer(t, "--appendonly", "yes"))
	f.do("CONFIG", "SET", "maxmemory", "1")
	h, err := f.node.Hello(t.Context(), protocol.Hello{Keys: f.keys, Conf: usualConf, Intent: protocol.IntentDataLost, Suspect: f.guard, Nonce: "5f"})
	if err != nil || h.Standing != protocol.StandingQuarantined {
		t.Fatalf("Hello returned %+v, %v; want StandingQuarantined", h, err)
	}
	end := func(guard string) {
		t.Helper()
		if r, err := f.node.Watch(t.Context(), protocol.Watch{Keys: f.keys, Guard: guard, Credit: 1}); err != nil || r.Credit != 1 {
			t.Errorf("Watch returned %+v, %v; want a credit of 1", r, err)
		}
		if r, err := f.node.Watch(t.Context(), protocol.Watch{Keys: f.keys, Guard: guard, Credit: 1, Need: 1, Lift: true, Floor: 7}); err != nil || !r.Lifted {
			t.Errorf("Watch returned %+v, %v; want the quarantine lifted", r, err)
		}
	}
	end(h.Guard)
	conf := usualConf
	conf.Epoch++
	c, err := f.node.Configure(t.Context(), protocol.Configure{Keys: f.keys, Conf: conf, Nonce: "60", Shown: f.do("GET", f.keys.Guard()), Need: 1})
	if err != nil || !c.Done {
		t.Fatalf("Configure returned %+v, %v; want Done", c, err)
	}
	end(f.do("GET", f.keys.Guard()))
	markDurable := protocol.Hello{Keys: f.keys, Conf: conf, Intent: protocol.IntentMarkDurable}
	if h, err := f.node.Hello(t.Context(), markDurable); err != nil || h.Standing != protocol.StandingOK || !h.Durable || h.Unlogged {
		t.Errorf("Hello returned %+v, %v; want StandingOK, Durable and not Unlogged", h, err)
	}
}

// A server without memory is checked, and keeps what its clock shows.
func TestHelloOutOfMemory(t *testing.T) {
	f := setUp(t)
	f.do("CONFIG", "SET", "maxmemory", "1")
	r, err := f.node.Hello(t.Context(), protocol.Hello{Keys: f.keys, Conf: usualConf, Record: "-5 6 7"})
	if err != nil || r.Standing != protocol.StandingOK || r.Record != "-5 6 7" {
		t.Errorf("Hello returned %+v, %v; want StandingOK and the record that was sent", r, err)
	}
}

// One operation fails, its neighbours do not, and it has written nothing.
func TestFailingAlone(t *testing.T) {
	f := setUp(t)
	f.do("HSET", f.keys.Lease("hash"), "a", "b")
	codes := ""
	for _, a := range f.answers(
		acquire(idA, longTTL), protocol.Op{Kind: protocol.Acquire, Name: "hash", ID: idA, TTL: longTTL}, op(protocol.Extend, idA),
		protocol.Op{Kind: protocol.Acquire, Name: "z", ID: idA, Expires: -1}, protocol.Op{Kind: protocol.Break, Name: "hash", Now: true}, op(protocol.Release, idA),
	) {
		codes += string(a.Code)
	}
	if codes != "GRYEWY" {
		t.Errorf("got the codes %s, want GRYEWY", codes)
	}
}

func TestManyOperationsInOneCall(t *testing.T) {
	f := setUp(t)
	for i, kind := range []protocol.Kind{protocol.Acquire, protocol.Extend, protocol.Release} {
		var ops []protocol.Op
		for n := range 9000 { // more than Lua can unpack
			ops = append(ops, protocol.Op{Kind: kind, Name: fmt.Sprint("n", n), ID: idA, TTL: longTTL})
		}
		for n, a := range f.answers(ops...) {
			if a.Code != protocol.Code("GYY"[i]) {
				t.Fatalf("%+v got the answer %+v, want the code %c", ops[n], a, "GYY"[i])
			}
		}
	}
}

// A token is never given out twice, within a call neither.
func TestTokensWithinACall(t *testing.T) {
	f := setUp(t)
	first := acquire(idA, longTTL)
	first.Token = 7
	a := f.answers(first, op(protocol.Release, idA), acquire(idB, longTTL), acquire(idA, longTTL))
	if codesOf(a) != "GYGR" || a[0].Counter != 0 || a[2].Counter != 7 || a[3].Counter != 7 {
		t.Errorf("got the answers %+v, want the codes GYGR, with the counters 0, 7 and 7 for the acquires", a)
	}
}

// Faults: F40, B79.
func TestMissingPermissionsAreReported(t *testing.T) {
	f := setUp(t)
	f.do("ACL", "SETUSER", "minimal", "on", ">pw", "~redlock:*", "&redlock:wake:*", "+eval", "+time", "+info", "+get", "+set",
		"+del", "+exists", "+pttl", "+pexpire", "+hget", "+hmget", "+hset", "+hdel", "+publish", "+subscribe", "+zadd", "+zrem",
		"+zcard", "+zcount", "+zrange", "+zrangebyscore", "+zrevrange", "+zrank", "+zscore", "+getrange")
	f.do("ACL", "SETUSER", "noinfo", "on", ">pw", "~*", "+@all", "-info")
	f.do("ACL", "SETUSER", "nokeys", "on", ">pw", "~other:*", "+@all")
	f.do("ACL", "SETUSER", "nochannels", "on", ">pw", "~*", "resetchannels", "+@all")
	f.do("ACL", "SETUSER", "noeval", "on", ">pw", "~*", "+@all", "-@scripting")

	of := func(user string) *redisnode.Node {
		return f.open("redis://" + user + ":pw@" + f.server.Addr())
	}
	hello := protocol.Hello{Keys: f.keys, Conf: usualConf, Intent: protocol.IntentDeclareNew}
	if _, err := of("minimal").Hello(t.Context(), hello); err != nil {
		t.Error(err)
	}
	if err := try(f, of("minimal"), patience, acquire(idA, longTTL)); err != nil {
		t.Error(err)
	}
	for _, user := range []string{"noinfo", "nokeys", "noeval", "nobody"} {
		n := of(user)
		_, err := n.Hello(t.Context(), hello)
		wantCallError(t, err, false, true)
		if user != "noinfo" {
			wantCallError(t, try(f, n, patience, op(protocol.Extend, idA)), false, true)
		}
	}
	if r, err := of("noinfo").Call(t.Context(), f.call(acquire(idA, longTTL))); err != nil || r.Incarnation != "" || r.Guard != f.guard {
		t.Errorf("a call without INFO returned %+v, %v; want no incarnation and the guard %q", r, err, f.guard)
	}
	if r, err := of("nokeys").Call(t.Context(), f.call(acquire(idA, longTTL))); err != nil || !r.Answers[0].Denied || r.Guard != "" {
		t.Errorf("a call without access to the keys returned %+v, %v; want it denied, and no guard", r, err)
	}
	_, err := of("nochannels").Hello(t.Context(), hello)
	wantCallError(t, err, false, true)
	if !strings.Contains(err.Error(), "PUBLISH") {
		t.Errorf("got error %v, want one that names PUBLISH", err)
	}
}

func TestOddPassword(t *testing.T) {
	f := setUp(t)
	f.do("ACL", "SETUSER", "b@b", "on", ">p@ss/w?#:%zz [é]", "~*", "+@all")
	if err := try(f, f.open("redis://b@b:p%40ss%2Fw%3F%23%3A%25zz%20[é]@"+f.server.Addr()), patience, op(protocol.Release, idA)); err != nil {
		t.Error(err)
	}
}

func TestDatabase(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idA, longTTL))
	f.node = f.open(f.server.URL() + "/3")
	f.want(protocol.NoGuard, op(protocol.Extend, idA))
	f.hello()
	f.want(protocol.Granted, acquire(idB, longTTL))
}

// writersKey is where the scripts repeat the writers of a queue.
func writersKey(k protocol.Keyspace, name string) string {
	return k.Namespace + ":{" + name + "}:writers"
}
