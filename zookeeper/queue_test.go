package zookeeper

import (
	"bufio"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-zookeeper/zk"

	"example.com/redlock"
	"example.com/redlock/backend"
	"example.com/redlock/internal/shared/contract"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/internal/testutil/need"
)

// kazooScript holds a lock until its input ends, and prints who is first in the queue.
const kazooScript = `
import sys, kazoo.client
client = kazoo.client.KazooClient(sys.argv[1], timeout=60)
client.start(60)
lock = client.WriteLock(sys.argv[2], "theirs")
with lock:
    print(lock.contenders()[0], flush=True)
    sys.stdin.read()
client.stop()
`

func TestOneQueueWithKazoo(t *testing.T) {
	need.Installed(t, need.Kazoo)
	t.Parallel()
	for name, mode := range map[string]backend.Mode{"writers": backend.Exclusive, "readers": backend.Shared} {
		t.Run(name, func(t *testing.T) {
			s := parallelSetup(t)
			c, r := s.open(cluster.URL()+s.base+"?names=kazoo", redlock.Options{}), job(lasting)
			r.Mode, r.NoRenew = mode, true // a renewal would set a watch
			first := s.hold(c, r)

			python := exec.CommandContext(s.ctx, "/usr/bin/python3", "-I", "-c", kazooScript, strings.Join(cluster.Addrs(), ","), s.base+"/job")
			python.Stderr = os.Stderr
			in, err := python.StdinPipe()
			s.want(err, nil)
			out, err := python.StdoutPipe()
			s.want(err, nil)
			s.want(python.Start(), nil)
			// kazoo watches our node only if it waits for it.
			s.watched(s.entries(c, 2)[0])
			last := s.enqueue(c, r)

			s.release(first)
			if line, err := bufio.NewReader(out).ReadString('\n'); line != "theirs\n" {
				t.Fatalf("kazoo holds the lock behind %q, %v", line, err)
			}
			if st := s.inspect(c); !st.Foreign || st.Owner != "theirs" || st.Waiting != 1 || !st.Since.IsZero() {
				t.Errorf("while kazoo holds the lock: %+v", st)
			}
			s.want(c.Break(s.ctx, "job", false), lockerr.ErrForeignKey)
			s.want(in.Close(), nil)
			s.release(last(nil))
			s.want(python.Wait(), nil)
		})
	}
}

// watched waits until the servers say that somebody watches an entry.
func (s *setup) watched(e entry) {
	s.Helper()
	await.True(s, testTimeout, "the node is watched", func() bool { return isWatched(e) })
}

func isWatched(e entry) bool {
	return slices.ContainsFunc(cluster.Members, func(m *zkserver.Member) bool { return strings.Contains(m.Ask("wchp"), e.node) })
}

func (s *setup) inspect(c client) backend.Status {
	s.Helper()
	st, err := c.Inspect(s.ctx, "job")
	s.want(err, nil)
	return st
}

func TestOneQueueWithTheClientsLock(t *testing.T) {
	s := parallelSetup(t)
	c, r := s.client(), job(lasting)
	r.Mode, r.NoRenew = backend.Shared, true
	first := s.hold(c, r)
	theirs, locked := zk.NewLock(s.raw(), s.base+"/job", anyone), make(chan error, 1)
	go func() { locked <- theirs.Lock() }()
	s.watched(s.entries(c, 2)[0])
	s.release(first)
	s.want(<-locked, nil)
	last := s.enqueue(c, r)
	s.want(theirs.Unlock(), nil)
	last(nil)
}

func TestMixedQueueIsRefused(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	for _, theirs := range []string{"0a__lock__", "0a__rlock__", "_c_0a-__WRIT__", "_c_0a-__READ__"} {
		remove := s.plant(s.base+"/job/"+theirs, zk.FlagEphemeralSequential)
		s.refused(c, job(lasting), lockerr.ErrMismatch)
		remove()
		s.entries(c, 0)
	}
	s.hold(c, job(lasting))
	s.refused(s.open(cluster.URL()+s.base+"?names=kazoo", redlock.Options{}), job(lasting), lockerr.ErrMismatch)
}

func TestForeignChildrenAreIgnored(t *testing.T) {
	s := parallelSetup(t)
	c, r := s.client(), job(lasting)
	for _, child := range []string{"config", "lock-", "lock-abcdefghij", "item-0000000000"} {
		defer s.plant(s.base+"/job/"+child, zk.FlagPersistent)()
	}
	s.hold(c, contract.Request{Name: "job/lock-0000000000", TTL: lasting})
	r.NoWait = true
	s.release(s.hold(c, r))
}

// Faults: B112.
func TestOnlyThePredecessorWakes(t *testing.T) {
	s := parallelSetup(t)
	c := s.client()
	holder := s.hold(c, job(lasting))
	second := s.enqueue(c, job(lasting))
	var wakes atomic.Int32
	third := s.client().store.Claim(job(lasting), func() { wakes.Add(1) })
	defer third.Close()
	try := func(position int) {
		await.True(t, testTimeout, "the third has its position", func() bool {
			turn, err := third.Try(s.ctx)
			return err == nil && turn.Token == 0 && turn.Wait.Position == position
		})
	}
	try(1)
	wakes.Store(0)
	holder = s.handOver(holder, second)
	if try(0); wakes.Load() != 0 { // an event comes before the reply that shows its cause
		t.Error("the third was woken for the second")
	}
	s.release(holder)
	await.True(t, testTimeout, "the third is woken", func() bool { return wakes.Load() > 0 })
}

// Faults: B117.
func TestTokenIsTheCzxidAndOutlivesTheParents(t *testing.T) {
	s := parallelSetup(t)
	c, raw := s.client(), s.raw()
	first := s.hold(c, job(lasting))
	if st := s.inspect(c); st.Token != first.Token() || st.Since.IsZero() {
		t.Errorf("of the holder of token %d: %+v", first.Token(), st)
	}
	s.catchUp(raw)
	s.handOver(first, func(error) contract.Lease {
		await.True(t, testTimeout, "the parents are gone", func() bool {
			exists, _, err := raw.Exists(s.base)
			return err == nil && !exists
		})
		return s.hold(c, job(lasting))
	})
}
