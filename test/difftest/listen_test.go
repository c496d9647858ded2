package difftest

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
)

// listening is a Listen under way.
type listening struct {
	wakes chan protocol.Wake
	ended chan error
	stop  context.CancelFunc
}

// listen has clientA listen through n, and returns once it does.
func listen(f *realNode, n *redisnode.Node) *listening {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context())
	l := &listening{wakes: make(chan protocol.Wake, 100_000), ended: make(chan error, 1), stop: cancel}
	f.t.Cleanup(cancel)
	ready := make(chan struct{})
	go func() {
		l.ended <- n.Listen(ctx, f.keys, clientA, func() { close(ready) }, func(p protocol.Wake) { l.wakes <- p })
	}()
	select {
	case <-ready:
	case err := <-l.ended:
		f.t.Fatalf("Listen returned %v, want it to become ready", err)
	case <-time.After(patience):
		f.t.Fatal("not ready")
	}
	return l
}

func (l *listening) next(t testing.TB) protocol.Wake {
	t.Helper()
	select {
	case wake := <-l.wakes:
		return wake
	case <-time.After(patience):
		t.Fatal("no wake")
		return protocol.Wake{}
	}
}

// wantEnd checks that l ends with an error.
func (l *listening) wantEnd(t *testing.T) error {
	t.Helper()
	select {
	case err := <-l.ended:
		if err == nil {
			t.Error("ended without an error")
		}
		return err
	case <-time.After(patience):
		t.Fatalf("still listens after %v", patience)
		return nil
	}
}

func TestReleaseWakesTheFirst(t *testing.T) {
	f := setUp(t)
	l := listen(f, f.node)
	holder, first, second := acquire(idB, longTTL), waitFor("x", waiterB, 3), waitFor("x", waiterA, 7)
	holder.Token = 12
	if a := f.answers(holder, first, second); codesOf(a) != "GHH" || a[1].Ahead != 0 || a[2].Ahead != 1 {
		t.Errorf("got the answers %+v, want the codes GHH, with 0 and 1 ahead of the waiters", a)
	}
	f.do("PUBLISH", f.keys.Channel(clientA), "not ours") // must not end anything
	f.answers(op(protocol.Release, idB), as(protocol.Release, "", first), as(protocol.Release, "", second))
	for _, o := range []protocol.Op{first, second} {
		if got, want := l.next(t), (protocol.Wake{Client: clientA, Name: "x", Place: o.Place, Counter: 12}); got != want {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	}
	if f.do("EXISTS", f.keys.Lease("x"), f.keys.Queue("x"), writersKey(f.keys, "x")) != "0" || f.do("PTTL", f.keys.Clients()) == "-1" {
		t.Error("a key is left")
	}
}

// A client that does not listen is passed over at once.
// Faults: B69.
func TestADeafClientIsPassedOver(t *testing.T) {
	f := setUp(t)
	f.want(protocol.Granted, acquire(idB, longTTL))
	f.want(protocol.Held, waitFor("x", waiterA, 1))
	f.want(protocol.Done, op(protocol.Release, idB))
	if f.want(protocol.Granted, acquire(idB, longTTL)).Queued {
		t.Error("it still waits in the queue")
	}
}

// A wake that is refused does not fail the release.
func TestDeniedPublish(t *testing.T) {
	f := setUp(t)
	listen(f, f.node)
	f.do("ACL", "SETUSER", "mute", "on", ">pw", "~*", "resetchannels", "+@all")
	f.want(protocol.Granted, acquire(idB, longTTL))
	f.want(protocol.Held, waitFor("x", waiterA, 1))
	mute := f.open("redis://mute:pw@" + f.server.Addr())
	r, err := mute.Call(t.Context(), f.call(op(protocol.Release, idB)))
	if err != nil || r.Answers[0].Code != protocol.Done {
		t.Fatalf("a release by a user without channels returned %+v, %v; want Done", r, err)
	}
	f.want(protocol.Granted, acquire(idB, longTTL))
	err = mute.Listen(t.Context(), f.keys, clientA, func() { t.Error("ready") }, nil)
	wantCallError(t, err, false, true)
}

func TestReleaseBesideAKeyOfAnotherType(t *testing.T) {
	f := setUp(t)
	listen(f, f.node)
	k, own := f.keys, waitFor("x", waiterA, 1)
	for _, key := range []string{k.Queue("x"), writersKey(k, "x"), k.Readers("x"), k.Kept("x"), k.Counters(), k.Clients(), k.Guard()} {
		f.answers(acquire(idB, longTTL), own, waitFor("x", waiterB, 2))
		f.do("DEL", key)
		f.do("LPUSH", key, "a list")
		f.want(protocol.Done, as(protocol.Release, idB, own))
		if f.do("EXISTS", k.Lease("x")) != "0" {
			t.Errorf("%s keeps the lease", key)
		}
		f.do("DEL", key)
	}
}

// Where memory is short nobody enters, but waiters are still woken.
func TestOutOfMemoryInTheQueue(t *testing.T) {
	f := setUp(t)
	l := listen(f, f.node)
	f.want(protocol.Granted, acquire(idB, longTTL))
	f.want(protocol.Held, waitFor("x", waiterA, 1))
	f.do("CONFIG", "SET", "maxmemory", "1")
	f.want(protocol.Failed, waitFor("x", waiterB, 1))
	f.want(protocol.Done, op(protocol.Release, idB))
	if p := l.next(t); !strings.HasPrefix(p.Place, waiterA) {
		t.Errorf("got the notification %+v, want one for the place of %s", p, waiterA)
	}
}

func TestListenEnds(t *testing.T) {
	f := setUp(t)
	t.Run("with its ctx", func(t *testing.T) {
		l := listen(f, f.node)
		l.stop()
		if err := l.wantEnd(t); !errors.Is(err, context.Canceled) {
			t.Errorf("got error %v, want context.Canceled", err)
		}
		await.True(t, patience, "the channel is gone", func() bool { return f.do("PUBLISH", f.keys.Channel(clientA), "") == "0" })
	})
	t.Run("with its connection", func(t *testing.T) {
		l := listen(f, f.node)
		f.do("CLIENT", "KILL", "TYPE", "pubsub")
		l.wantEnd(t)
		f.want(protocol.Absent, inspect())
	})
	t.Run("with the node", func(t *testing.T) {
		n := f.open(f.server.URL())
		l := listen(f, n)
		n.Close()
		l.wantEnd(t)
		wantCallError(t, n.Listen(t.Context(), f.keys, clientA, nil, nil), false, false)
	})
	t.Run("with the server", func(t *testing.T) {
		l := listen(f, f.node)
		f.server.Kill()
		l.wantEnd(t)
		if err := f.node.Listen(t.Context(), f.keys, clientA, nil, nil); err == nil {
			t.Error("listens to nothing")
		}
	})
}

// A connection that carries nothing any more is noticed, though nothing is awaited.
func TestListenNoticesSilence(t *testing.T) {
	t.Parallel()
	f := setUp(t)
	proxy := f.throughProxy()
	l := listen(f, f.node)
	proxy.SetMode(faultproxy.ToServer, faultproxy.Swallow)
	proxy.SetMode(faultproxy.ToClient, faultproxy.Swallow)
	l.wantEnd(t)
	// A server that says nothing from the beginning.
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	err := f.node.Listen(ctx, f.keys, clientA, func() { t.Error("ready") }, nil)
	if !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got error %v, want context.DeadlineExceeded", err)
	}
}
