package integration

import (
	"bufio"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/faultproxy"
)

// TestAnAcquireIsOneRoundTripOfPlainCommands: a name that nobody else wants costs one write
// and no script. Between a lease and its expiry there is no step in which a client can die.
// Faults: B35.
func TestAnAcquireIsOneRoundTripOfPlainCommands(t *testing.T) {
	t.Parallel()
	ns := startProxied(t, 3)
	lk := ns.open(&redlock.Options{Quorum: 3, NodeTimeout: longTTL / 4})
	warm(t, lk)
	// A client also greets its nodes now and then, and such a try shows more.
	var got, want string
	for range 5 {
		monitor := ns.monitor(1)
		l := ns.takeInOneRoundTrip(lk, "x")
		got = ns.carriedOut(1, monitor)
		expires, err := ns.do(1, "PEXPIRETIME", key("x")).AsInt64()
		if err != nil {
			t.Fatal(err)
		}
		want = fmt.Sprintf(plainAcquire, ns.held(1, "x")[:32], uint64(l.Token()), expires, shard("x"))
		if release(t, l); got == want {
			return
		}
	}
	t.Errorf("an acquire is\n%swant\n%s", got, want)
}

// plainAcquire is a frame and its trailer, given the id, the token, the expiry and the shard.
const plainAcquire = `"SET" "redlock:{x}" "%[1]s:%[2]d me" "NX" "PXAT" "%[3]d"
"ZSCORE" "redlock:counters" "%[4]s"
"ZADD" "redlock:counters" "GT" "%[2]d" "%[4]s"
"EXISTS" "redlock:{x}:kept" "redlock:{x}:kept" "redlock:{x}:queue"
"GETRANGE" "redlock:{x}" "0" "31"
"TIME"
"GET" "redlock:node"
"INFO" "replication"
`

// takeInOneRoundTrip takes a lease, although no node hears what the client sends after an answer.
func (ns *nodes) takeInOneRoundTrip(lk *redlock.Locker, name string) (l *redlock.Lease) {
	ns.t.Helper()
	ns.mode(faultproxy.ToClient, faultproxy.Hold, ns.all()...)
	result := make(chan error, 1)
	go func() {
		var err error
		l, err = lk.TryAcquire(ns.t.Context(), name, &redlock.AcquireOptions{TTL: longTTL, Owner: "me", MaxAttempts: 1})
		result <- err
	}()
	for _, i := range ns.all() {
		await.True(ns.t, patience, "the node has the lease", func() bool { return len(ns.leases(i)) > 0 })
	}
	ns.mode(faultproxy.ToServer, faultproxy.Hold, ns.all()...)
	defer ns.mode(faultproxy.ToServer, faultproxy.Pass, ns.all()...)
	ns.mode(faultproxy.ToClient, faultproxy.Pass, ns.all()...)
	if err := <-result; err != nil {
		ns.t.Fatal(err)
	}
	return l
}

// carriedOut returns the commands that the monitor of node i has seen so far, one on a line.
// Those of the test are left out.
func (ns *nodes) carriedOut(i int, monitor *bufio.Reader) string {
	ns.t.Helper()
	ns.text(i, "ECHO", "end")
	var commands strings.Builder
	for {
		_, command, _ := strings.Cut(line(ns.t, monitor), "] ")
		switch verb, _, _ := strings.Cut(command, " "); verb {
		case `"ECHO"`:
			return commands.String()
		case `"KEYS"`, `"PING"`, `"HELLO"`:
		default:
			fmt.Fprintln(&commands, command)
		}
	}
}

// monitor returns what node i carries out from now on.
func (ns *nodes) monitor(i int) *bufio.Reader {
	_, r := ns.dial(i, "MONITOR")
	return r
}

// dial returns a bare connection to node i, which has said OK to a command, and its replies.
func (ns *nodes) dial(i int, command string) (net.Conn, *bufio.Reader) {
	ns.t.Helper()
	conn, err := net.Dial("tcp", ns.servers[i].Addr())
	if err != nil {
		ns.t.Fatal(err)
	}
	ns.t.Cleanup(func() { conn.Close() })
	if _, err := fmt.Fprintln(conn, command); err != nil {
		ns.t.Fatal(err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(patience))
	r := bufio.NewReader(conn)
	if ok := line(ns.t, r); ok != "+OK" {
		ns.t.Fatalf("%s: %s", command, ok)
	}
	return conn, r
}

// TestKilledClientsLeaveNothingForEver: whenever a client dies, each of its keys
// has an end.
// Faults: B35.
func TestKilledClientsLeaveNothingForEver(t *testing.T) {
	t.Parallel()
	ns := start(t, 3)
	ns.open(nil) // declares the nodes
	for range 4 {
		client, out := ns.spawn(roleChurn)
		if text := line(t, out); text != "going" {
			t.Fatal(text)
		}
		pass(rand.N(20 * time.Millisecond))
		kill(client)
		for _, i := range ns.all() {
			for _, k := range ns.leases(i) {
				if ms, err := ns.do(i, "PTTL", k).AsInt64(); err != nil || ms == -1 || ms > 1000 {
					t.Errorf("node %d: %s lasts %d ms more, %v", i+1, k, ms, err)
				}
			}
		}
	}
	ns.empty(time.Second+slack, ns.all()...)
}

// TestScriptsAreLoadedAgain: a server that forgot the scripts costs one more
// call, in every operation, and no failure.
// Faults: F23, B77.
func TestScriptsAreLoadedAgain(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 5} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			ns := start(t, n)
			lk := ns.open(nil)
			warm(t, lk)
			flush := func() {
				for _, i := range ns.all() {
					ns.text(i, "SCRIPT", "FLUSH")
				}
			}
			for round := range 3 {
				name := fmt.Sprint("x", round)
				flush()
				l, err := lk.TryAcquire(t.Context(), name, &redlock.AcquireOptions{MaxAttempts: 1, TTL: longTTL})
				if err != nil {
					t.Fatal(err)
				}
				flush()
				if err := l.Extend(t.Context()); err != nil {
					t.Error(err)
				}
				flush()
				if s, err := lk.Inspect(t.Context(), name); err != nil || !s.Held {
					t.Errorf("inspect: %+v, %v", s, err)
				}
				flush()
				release(t, l)
			}
			ns.empty(undone, ns.all()...)
		})
	}
}

// TestServersWithoutTheScriptCache: where the user may run EVAL and not EVALSHA
// or SCRIPT, every call sends the script.
func TestServersWithoutTheScriptCache(t *testing.T) {
	t.Parallel()
	ns := start(t, 3)
	for _, i := range ns.all() {
		ns.text(i, "ACL", "SETUSER", "lock", "on", ">pw", "~redlock:*", "&redlock:wake:*", "+@all", "-evalsha", "-script")
	}
	var urls []string
	for _, s := range ns.servers {
		urls = append(urls, "redis://lock:pw@"+s.Addr())
	}
	lk := open(t, urls, nil)
	for range 5 {
		l := take(t, lk, "x", nil)
		if err := l.Extend(t.Context()); err != nil {
			t.Error(err)
		}
		release(t, l)
	}
}
