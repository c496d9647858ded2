package integration

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
	"example.com/redlock/test/internal/fixture"
)

// TestAnAcquireIsOneRoundTripOfPlainCommands: a name that nobody else wants costs one write
// and no script. Between a lease and its expiry there is no step in which a client can die.
// Faults: B35.
func TestAnAcquireIsOneRoundTripOfPlainCommands(t *testing.T) {
	testaid.Nightly(t, "a slow acquire would also show the client's periodic checks and probes")
	// It runs alone, because the client gives up a connection whose replies are held for too long.
	rs := startProxied(t, 3)
	lk := rs.open(&redlock.Options{Quorum: 3, NodeTimeout: longTTL / 4})
	warmUp(t, lk)
	trial.Run(t, func() error {
		monitor := rs.monitor(1)
		l := rs.takeInOneRoundTrip(lk, "x")
		defer release(t, l)
		got := rs.carriedOut(1, monitor)
		if strings.Contains(got, `"redlock:clock"`) {
			return trial.Missed("the node also got one of the client's periodic checks:\n%s", got)
		}
		expires, err := rs.Do(1, "PEXPIRETIME", key("x")).AsInt64()
		if err != nil {
			return err
		}
		trace, err := rs.Do(1, "GET", key("x")+":trace").ToString()
		if err != nil {
			return err
		}
		traceExpires, err := rs.Do(1, "PEXPIRETIME", key("x")+":trace").AsInt64()
		if err != nil {
			return err
		}
		if want := fmt.Sprintf(plainAcquire, rs.held(1, "x")[:32], uint64(l.Token()), expires, shard("x"), trace, traceExpires); got != want {
			return fmt.Errorf("an acquire is\n%swant\n%s", got, want)
		}
		return nil
	})
}

// plainAcquire is a frame and its trailer, given the id, the token, the expiry and the shard.
const plainAcquire = `"SET" "redlock:{x}" "%[1]s:%[2]d me" "NX" "PXAT" "%[3]d"
"SET" "redlock:{x}:trace" "%[5]s" "NX" "PXAT" "%[6]d"
"ZSCORE" "redlock:counters" "%[4]s"
"ZADD" "redlock:counters" "GT" "%[2]d" "%[4]s"
"EXISTS" "redlock:{x}:traces" "redlock:{x}:traces" "redlock:{x}:traces" "redlock:{x}:traces" "redlock:{x}:kept" "redlock:{x}:kept" "redlock:{x}:queue"
"GETRANGE" "redlock:{x}" "0" "31"
"TIME"
"GET" "redlock:node"
"INFO" "replication" "stats"
`

// takeInOneRoundTrip takes a lease, although no node hears what the client sends after an answer.
func (rs *redisServers) takeInOneRoundTrip(lk *redlock.Locker, name string) (l *redlock.Lease) {
	rs.T.Helper()
	rs.SetMode(faultproxy.ToClient, faultproxy.Hold, rs.All()...)
	result := make(chan error, 1)
	go func() {
		var err error
		l, err = lk.TryAcquire(rs.T.Context(), name, &redlock.AcquireOptions{TTL: longTTL, Owner: "me", MaxAttempts: 1})
		result <- err
	}()
	for _, i := range rs.All() {
		await.True(rs.T, patience, "the node has the lease", func() bool {
			if len(result) > 0 {
				rs.T.Fatalf("the acquire has returned %v before it got a reply", <-result)
			}
			return len(rs.leases(i)) > 0
		})
	}
	rs.SetMode(faultproxy.ToServer, faultproxy.Hold, rs.All()...)
	defer rs.SetMode(faultproxy.ToServer, faultproxy.Pass, rs.All()...)
	rs.SetMode(faultproxy.ToClient, faultproxy.Pass, rs.All()...)
	if err := <-result; err != nil {
		rs.T.Fatal(err)
	}
	return l
}

// carriedOut returns the commands that the monitor of node i has seen so far, one on a line.
// Those of the test are left out.
func (rs *redisServers) carriedOut(i int, monitor *bufio.Reader) string {
	rs.T.Helper()
	rs.Text(i, "ECHO", "end")
	var commands strings.Builder
	for {
		_, command, _ := strings.Cut(readLine(rs.T, monitor), "] ")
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
func (rs *redisServers) monitor(i int) *bufio.Reader {
	_, r := rs.dial(i, "MONITOR")
	return r
}

// dial returns a bare connection to node i, which has said OK to a command, and its replies.
func (rs *redisServers) dial(i int, command string) (net.Conn, *bufio.Reader) {
	rs.T.Helper()
	conn, err := net.Dial("tcp", rs.Servers[i].Addr())
	if err != nil {
		rs.T.Fatal(err)
	}
	rs.T.Cleanup(func() { conn.Close() })
	if _, err := fmt.Fprintln(conn, command); err != nil {
		rs.T.Fatal(err)
	}
	_ = conn.SetReadDeadline(time.Now().Add(patience))
	r := bufio.NewReader(conn)
	if ok := readLine(rs.T, r); ok != "+OK" {
		rs.T.Fatalf("%s returned %q, want +OK", command, ok)
	}
	return conn, r
}

// TestKilledClientsLeaveNothingForEver: whenever a client dies, each of its keys
// has an end.
// Faults: B35.
func TestKilledClientsLeaveNothingForEver(t *testing.T) {
	t.Parallel()
	random := fixture.Random(t)
	rs := start(t, 3)
	rs.open(nil) // declares the nodes
	for range 4 {
		client, out := rs.spawn(roleChurn)
		if text := readLine(t, out); text != "going" {
			t.Fatalf("the child printed %q, want \"going\"", text)
		}
		elapse(upTo(random, 20*time.Millisecond))
		kill(client)
		for _, i := range rs.All() {
			for _, k := range rs.leases(i) {
				if ms, err := rs.Do(i, "PTTL", k).AsInt64(); err != nil || ms == -1 || ms > 1000 {
					t.Errorf("node %d: %s lasts %d ms more, %v", i+1, k, ms, err)
				}
			}
		}
	}
	rs.awaitNoLeases(rs.All()...)
}

// TestScriptsAreLoadedAgain: a server that forgot the scripts costs one more
// call, in every operation, and no failure.
// Faults: F23, B77.
func TestScriptsAreLoadedAgain(t *testing.T) {
	t.Parallel()
	for _, n := range []int{1, 5} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			t.Parallel()
			rs := start(t, n)
			lk := rs.open(nil)
			warmUp(t, lk)
			flush := func() {
				for _, i := range rs.All() {
					rs.Text(i, "SCRIPT", "FLUSH")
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
			rs.awaitNoLeases(rs.All()...)
		})
	}
}

// TestServersWithoutTheScriptCache: where the user may run EVAL and not EVALSHA
// or SCRIPT, every call sends the script.
func TestServersWithoutTheScriptCache(t *testing.T) {
	t.Parallel()
	rs := start(t, 3)
	for _, i := range rs.All() {
		rs.Text(i, "ACL", "SETUSER", "lock", "on", ">pw", "~redlock:*", "&redlock:wake:*", "+@all", "-evalsha", "-script")
	}
	var urls []string
	for _, s := range rs.Servers {
		urls = append(urls, "redis://lock:pw@"+s.Addr())
	}
	lk := open(t, urls, nil)
	for range 5 {
		l := mustAcquire(t, lk, "x", nil)
		if err := l.Extend(t.Context()); err != nil {
			t.Error(err)
		}
		release(t, l)
	}
}
