package difftest

import (
	"context"
	"errors"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/redisnode"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/faultproxy"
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
	if n := strings.Count(f.do("CLIENT", "LIST"), "cmd=info"); n != 1 {
		t.Errorf("%d connections:\n%s", n, f.do("CLIENT", "LIST"))
	}
}

// wantRecovery checks that calls succeed again soon.
func wantRecovery(f *realNode) {
	f.t.Helper()
	begin := time.Now()
	await.True(f.t, 2500*time.Millisecond+slack, "the node answers again", func() bool {
		return try(f, f.node, prompt/2, inspect()) == nil
	})
	f.t.Logf("recovered after %v", fixture.Since(begin))
}

// wantSilence checks for d that calls end when their ctx does.
func wantSilence(f *realNode, d time.Duration) {
	f.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		begin := time.Now()
		err := try(f, f.node, 50*time.Millisecond, inspect())
		if took := fixture.Since(begin); err == nil || took > prompt {
			f.t.Fatalf("got %v after %v", err, took)
		}
	}
}

func TestFrozenServer(t *testing.T) {
	t.Parallel()
	for _, d := range []time.Duration{200 * time.Millisecond, 4 * time.Second} {
		t.Run(d.String(), func(t *testing.T) {
			t.Parallel()
			f := setUp(t)
			f.answers(inspect()) // loads the script
			if err := f.server.Freeze(); err != nil {
				t.Fatal(err)
			}
			err := try(f, f.node, prompt/4, acquire(idA, 1900))
			wantCallError(t, err, true, false)
			if !errors.Is(err, context.DeadlineExceeded) {
				t.Error(err)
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
	f := setUp(t)
	proxy := f.throughProxy()
	for _, mode := range []faultproxy.Mode{faultproxy.Hold, faultproxy.Swallow} {
		proxy.SetMode(faultproxy.ToServer, mode)
		proxy.SetMode(faultproxy.ToClient, mode)
		wantSilence(f, 3*time.Second)
		proxy.SetMode(faultproxy.ToServer, faultproxy.Pass)
		proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
		wantRecovery(f)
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
	wantCallError(t, try(f, f.node, patience, acquire(idA, 1000)), true, false)
	proxy.CutAfter(faultproxy.ToClient, -1)
	// Nothing sent it again, and its undo finds it.
	f.want(protocol.Done, op(protocol.Release, idA))
	if n := f.stats()["set"]; n != 1 {
		t.Errorf("sent %d times", n)
	}
}

// Faults: B59.
func TestDeadServerHoldsNobodyUp(t *testing.T) {
	f := setUp(t)
	callAll := func(wait time.Duration) (slowest time.Duration) {
		var callers sync.WaitGroup
		times := make(chan time.Duration, 200)
		for range cap(times) {
			callers.Go(func() {
				begin := time.Now()
				wantCallError(t, try(f, f.node, wait, inspect()), false, false)
				times <- fixture.Since(begin)
			})
		}
		callers.Wait()
		close(times)
		for d := range times {
			slowest = max(slowest, d)
		}
		return slowest
	}
	f.server.Kill()
	await.True(t, patience, "the connection's end is noticed", func() bool {
		var call *protocol.CallError
		return errors.As(try(f, f.node, patience, inspect()), &call) && !call.Sent
	})
	if d := callAll(5 * time.Second); d > prompt {
		t.Errorf("a refused connection took %v", d)
	}
	// A server that takes connections and says nothing.
	if err := f.server.Restart(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.server.Freeze()
	f.node = f.open(f.server.URL())
	if d := callAll(100 * time.Millisecond); d > prompt {
		t.Errorf("a silent server took %v", d)
	}
	f.server.Thaw()
	wantRecovery(f)
}

func TestDownAtTheStart(t *testing.T) {
	server := startServer(t)
	server.Kill()
	f := &realNode{t: t, keys: protocol.Keyspace{Namespace: "redlock"}}
	f.node = f.open(server.URL())
	begin := time.Now()
	wantCallError(t, try(f, f.node, patience, inspect()), false, false)
	if took := fixture.Since(begin); took > prompt {
		t.Errorf("took %v", took)
	}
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
	begin := time.Now()
	var callers sync.WaitGroup
	for range 1200 {
		callers.Go(func() { f.node.Call(ctx, f.call(inspect())) })
	}
	callers.Wait()
	if took := fixture.Since(begin); took > prompt {
		t.Errorf("calls with 100 ms returned after %v", took)
	}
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
	start := time.Now()
	f.node.Close()
	wantCallError(t, <-ended, true, false)

	// Also while HELLO is unanswered.
	n := f.open(proxy.URL())
	begin(n)
	n.Close()
	wantCallError(t, <-ended, false, false)
	if took := fixture.Since(start); took > prompt {
		t.Errorf("took %v", took)
	}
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
	begin := time.Now()
	await.True(t, patience, "the node is reached over another connection", func() bool {
		return try(f, f.node, prompt/2, inspect()) == nil
	})
	if took := fixture.Since(begin); took > 3500*time.Millisecond+slack {
		t.Errorf("took %v", took)
	}
}

func TestUnixSocket(t *testing.T) {
	f := setUp(t)
	path := filepath.Join(t.TempDir(), "s@x")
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
		t.Error(n.Name())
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
	if err := l.wantEnd(t, patience); !strings.Contains(err.Error(), "another server now") {
		t.Error(err)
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
			t.Fatal(err)
		}
	}
}
