package difftest

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/test/internal/fixture"
)

func inspect() protocol.Op { return protocol.Op{Kind: protocol.Inspect, Name: "x"} }

func TestOneSocketPerNode(t *testing.T) {
	f := setUp(t)
	var callers sync.WaitGroup
	for range 100 {
		callers.Go(func() {
			for range 10 {
				f.answers(inspect())
			}
		})
	}
	callers.Wait()
	f.hello()
	// A slow answer makes the node probe the server on a second connection, for a moment.
	await.True(t, patience, "the node has one connection", func() bool { return strings.Count(f.do("CLIENT", "LIST"), "cmd=info") == 1 })
}

// wantRecovery checks that calls succeed again. How soon they do, and how soon they fail meanwhile, is
// tested under a fake clock in package redisnode.
func wantRecovery(f *realNode) {
	f.t.Helper()
	await.True(f.t, patience, "the node answers again", func() bool { return try(f, f.node, brief, inspect()) == nil })
}

// wantSilence checks for d that calls fail.
func wantSilence(f *realNode, d time.Duration) {
	f.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		if try(f, f.node, 50*time.Millisecond, inspect()) == nil {
			f.t.Fatal("a silent server has answered")
		}
	}
}

func TestFrozenServer(t *testing.T) {
	t.Parallel()
	for _, d := range []time.Duration{200 * time.Millisecond, outlastsConnection} {
		t.Run(d.String(), func(t *testing.T) {
			t.Parallel()
			f := setUp(t)
			f.answers(inspect()) // loads the script
			if err := f.server.Freeze(); err != nil {
				t.Fatal(err)
			}
			err := try(f, f.node, brief/2, acquire(idA, longTTL))
			wantCallError(t, err, true, false)
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("got error %v, want context.DeadlineExceeded", err)
			}
			wantSilence(f, d)
			if err := f.server.Thaw(); err != nil {
				t.Fatal(err)
			}
			wantRecovery(f)
			// The call of the caller who gave up was carried out all the same.
			if d < time.Second {
				f.want(protocol.Refused, acquire(idB, 100))
			}
		})
	}
}

func TestBlackHole(t *testing.T) {
	t.Parallel()
	for name, mode := range map[string]faultproxy.Mode{"held": faultproxy.Hold, "lost": faultproxy.Swallow} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := setUp(t)
			proxy := f.throughProxy()
			proxy.SetMode(faultproxy.ToServer, mode)
			proxy.SetMode(faultproxy.ToClient, mode)
			wantSilence(f, outlastsConnection)
			proxy.SetMode(faultproxy.ToServer, faultproxy.Pass)
			proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
			wantRecovery(f)
		})
	}
}

// throughProxy puts a proxy between the node and its server.
func (f *realNode) throughProxy() *faultproxy.Proxy {
	f.t.Helper()
	proxy := fixture.Proxy(f.t, f.server.Addr())
	f.node = f.open(proxy.URL())
	f.answers(inspect())
	return proxy
}

// Faults: B06.
func TestCutConnectionMayHaveRun(t *testing.T) {
	f := setUp(t)
	proxy := f.throughProxy()
	f.do("CONFIG", "RESETSTAT")
	proxy.CutAfter(faultproxy.ToClient, 0)
	wantCallError(t, try(f, f.node, patience, acquire(idA, longTTL)), true, false)
	proxy.CutAfter(faultproxy.ToClient, -1)
	// Nothing sent it again, and its undo finds it.
	f.want(protocol.Done, op(protocol.Release, idA))
	if n := f.stats()["set"]; n != 2 { // the lease and its trace
		t.Errorf("sent %d times", n/2)
	}
}

func TestCallsToADeadServerFailAndRecover(t *testing.T) {
	f := setUp(t)
	callAll := func(wait time.Duration) {
		var callers sync.WaitGroup
		for range 200 {
			callers.Go(func() { wantCallError(t, try(f, f.node, wait, inspect()), false, false) })
		}
		callers.Wait()
	}
	f.server.Kill()
	await.True(t, patience, "the connection's end is noticed", func() bool {
		var call *protocol.CallError
		return errors.As(try(f, f.node, patience, inspect()), &call) && !call.Sent
	})
	callAll(patience)
	// A server that takes connections and says nothing.
	if err := f.server.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.server.Freeze()
	f.node = f.open(f.server.URL())
	callAll(100 * time.Millisecond)
	f.server.Thaw()
	wantRecovery(f)
}

func TestDownAtTheStart(t *testing.T) {
	server := startServer(t)
	server.Kill()
	f := &realNode{t: t, keys: protocol.Keyspace{Namespace: "redlock"}}
	f.node = f.open(server.URL())
	wantCallError(t, try(f, f.node, patience, inspect()), false, false)
	if err := server.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantRecovery(f)
}

func TestUnansweredCommandsDoNotFillTheRing(t *testing.T) {
	f := setUp(t)
	f.answers(inspect())
	f.server.Freeze()
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	var callers sync.WaitGroup
	for range 1200 {
		callers.Go(func() { f.node.Call(ctx, f.call(inspect())) })
	}
	callers.Wait()
	f.server.Thaw()
	wantRecovery(f)
}

func TestCloseEndsCallsUnderWay(t *testing.T) {
	f := setUp(t)
	proxy := f.throughProxy()
	proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
	ended := make(chan error, 1)
	begin := func(n *redisnode.Node) {
		commands := proxy.Stats().Commands
		go func() {
			_, err := n.Call(context.Background(), f.call(inspect()))
			ended <- err
		}()
		await.True(t, patience, "a command is under way", func() bool { return proxy.Stats().Commands > commands })
	}
	begin(f.node)
	f.node.Close()
	wantCallError(t, <-ended, true, false)

	// Also while HELLO is unanswered.
	n := f.open(proxy.URL())
	begin(n)
	n.Close()
	wantCallError(t, <-ended, false, false)
}

// The network lost a connection and told nobody; new ones it carries.
func TestConnectionLostInTheNetwork(t *testing.T) {
	t.Parallel()
	f := setUp(t)
	l := fixture.Listen(t)
	lose := fixture.Forward(t, l, f.server.Addr)
	f.node = f.open(l.Addr().String())
	f.answers(inspect())
	lose()
	wantRecovery(f)
}

func TestUnixSocket(t *testing.T) {
	f := setUp(t)
	dir, err := os.MkdirTemp("/tmp", "redlock-") // TMPDIR may be too long for a socket
	fixture.Must(t, err)
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "s@x")
	l, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	fixture.Forward(t, l, f.server.Addr)
	n := f.open("unix://" + path)
	if err := try(f, n, patience, inspect()); err != nil {
		t.Error(err)
	}
	if n.Name() != path+"/0" {
		t.Errorf("Name returned %q, want %q", n.Name(), path+"/0")
	}
}

// TestAnAddressThatMoves to another server while the first one lives on, as when a replica
// takes over, leads there at once: what still listens at the first is no reason to refuse it.
func TestAnAddressThatMoves(t *testing.T) {
	t.Parallel()
	f := setUp(t)
	proxy := f.throughProxy()
	l := listen(f, f.node)
	second := setUp(t)
	proxy.Retarget(second.server.Addr())
	f.do("CLIENT", "KILL", "TYPE", "normal")
	wantRecovery(f)
	if err := l.wantEnd(t); !strings.Contains(err.Error(), "another server now") {
		t.Errorf("got error %v, want one that reports another server", err)
	}
}

// TestAFullServer says why it lets nobody in, and hangs up.
func TestAFullServer(t *testing.T) {
	t.Parallel()
	f := setUp(t)
	f.do("CONFIG", "SET", "maxclients", "1")
	for range 20 {
		err := try(f, f.open(f.server.URL()), patience, inspect())
		wantCallError(t, err, false, false)
		if !strings.Contains(err.Error(), "max number of clients") {
			t.Fatalf("got error %v, want one about the maximum number of clients", err)
		}
	}
}
