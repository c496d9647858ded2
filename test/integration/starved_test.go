package integration

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/subprocess"
	"example.com/redlock/internal/testutil/testaid"
	"example.com/redlock/internal/testutil/trial"
)

// lateTTL is the TTL of roleLate: no shorter, or it would not wait for a node for all of
// shortTimeout.
const lateTTL = 4 * shortTimeout

// late takes a lease when it is told to, and says its token and when it had it.
func late(ctx context.Context, lk *redlock.Locker) error {
	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGUSR1)
	if _, err := lk.Acquire(ctx, "before", nil); err != nil {
		return err
	}
	fmt.Println("ready")
	<-told
	l, err := lk.Acquire(ctx, "late", &redlock.AcquireOptions{TTL: lateTTL})
	if err != nil {
		return err
	}
	fmt.Println(uint64(l.Token()), int64(instant()))
	return l.Release(ctx)
}

// stoppedOverGrants returns a process that is stopped while it waits for what all nodes
// have granted, and what it prints. On a busy machine one may have given up on them by
// then: another gets its chance when nothing of it is left.
func (rs *redisServers) stoppedOverGrants(env ...string) (child subprocess.Process, out *bufio.Reader) {
	rs.T.Helper()
	trial.Once(rs.T, func() error {
		child, out = rs.spawn(roleLate, env...)
		if got := readLine(rs.T, out); got != "ready" {
			rs.T.Fatalf("the child printed %q, want \"ready\"", got)
		}
		rs.awaitLease("before", rs.All()...) // or it would have to meet some first
		rs.SetMode(faultproxy.ToClient, faultproxy.Hold, rs.All()...)
		defer rs.SetMode(faultproxy.ToClient, faultproxy.Pass, rs.All()...)
		told := time.Now()
		signalTo(rs.T, child, syscall.SIGUSR1)
		await.True(rs.T, patience, "all have granted, or it does not wait any more", func() bool {
			return time.Since(told) > shortTimeout || !slices.ContainsFunc(rs.All(), func(i int) bool { return rs.held(i, "late") == "" })
		})
		stop(rs.T, child)
		took := time.Since(told)
		if took < shortTimeout {
			return nil
		}
		kill(child)
		rs.forget("before", rs.All()...)
		rs.forget("late", rs.All()...)
		return trial.Missed("the process was stopped only after %v", took)
	})
	return child, out
}

// TestStoppedWhileTheGrantsWaitToBeRead: all nodes grant a name, and the process is
// stopped before it reads so, until somebody else has the name. The grants count from
// when they were asked for, and are worth nothing.
// Faults: F54.
func TestStoppedWhileTheGrantsWaitToBeRead(t *testing.T) {
	testaid.Nightly(t, "the process must be stopped within its node timeout")
	t.Parallel()
	rs := startProxied(t, 3)
	var direct []string
	for _, s := range rs.Servers {
		direct = append(direct, s.URL())
	}
	rival := open(t, direct, &redlock.Options{Cluster: "c"})
	child, out := rs.stoppedOverGrants(clusterEnv + "=c")

	l := mustAcquire(t, rival, "late", &redlock.AcquireOptions{TTL: longTTL})
	signalTo(t, child, syscall.SIGCONT)
	elapse(lateTTL) // it has the processor, and could say that it holds
	free := instant()
	release(t, l)
	var token uint64
	var got time.Duration
	if _, err := fmt.Sscan(readLine(t, out), &token, (*int64)(&got)); err != nil {
		t.Fatal(err)
	}
	if got < free {
		t.Errorf("two holders for %v", free-got)
	}
	if token <= uint64(l.Token()) {
		t.Errorf("token %d after %d", token, l.Token())
	}
}

// TestACrowdedProcessHearsItsNodes: where thousands of goroutines of the caller's are ready to run,
// what reads the answers has to wait for its turn. The nodes are not taken for silent.
// Faults: F55.
func TestACrowdedProcessHearsItsNodes(t *testing.T) {
	testaid.Nightly(t, "its crowd fills the processors")
	const each, turn = 100 * time.Microsecond, 100 * time.Millisecond
	rs := start(t, 3)
	lk := openAsIs(t, rs.URLs(), &redlock.Options{NodeTimeout: turn / 5, ConnectWait: patience})
	warmUp(t, lk)
	ctx, stop := context.WithCancel(context.Background())
	var crowd sync.WaitGroup
	begin := make(chan struct{})
	for range int(turn/each) * runtime.GOMAXPROCS(0) {
		crowd.Go(func() {
			<-begin
			for ctx.Err() == nil {
				for until := time.Now().Add(each); time.Now().Before(until); {
				}
				runtime.Gosched()
			}
		})
	}
	close(begin)
	l, err := lk.Acquire(ctx, "x", nil)
	if err == nil {
		err = l.Release(ctx)
	}
	stop()
	crowd.Wait()
	if err != nil {
		t.Error(err)
	}
}

const (
	// starvedTTL is the TTL of the lease that roleStarved keeps up.
	starvedTTL = 3 * time.Second
	// starvedShort is the TTL of the one that it does not.
	starvedShort = time.Second
)

// starved has one processor, and more work than that can do. It waits for the end of one
// lease, and says whether another was kept up beyond its TTL.
func starved(ctx context.Context, lk *redlock.Locker) error {
	runtime.GOMAXPROCS(1)
	kept, err := lk.Acquire(ctx, "kept", &redlock.AcquireOptions{TTL: starvedTTL})
	if err != nil {
		return err
	}
	short, err := lk.Acquire(ctx, "short", &redlock.AcquireOptions{TTL: starvedShort, NoRenew: true})
	if err != nil {
		return err
	}
	for range 4 {
		go func() {
			for ctx.Err() == nil { // work without an end
				runtime.KeepAlive(ctx)
			}
		}()
	}
	<-short.Context().Done()
	elapse(starvedTTL - starvedShort)
	fmt.Println(kept.Context().Err() == nil && time.Until(kept.Deadline()) > 0)
	return nil
}

// TestAStarvedProcess hears of the end of a lease by a timer that depends on no
// renewal, and keeps up one with the two thirds of its TTL that renewal leaves it. It runs
// alone: the work takes a processor that others count on.
// Faults: F55.
func TestAStarvedProcess(t *testing.T) {
	testaid.Nightly(t, "it fills a processor for a whole TTL")
	rs := start(t, 3)
	rs.open(nil) // declares the nodes
	_, out := rs.spawn(roleStarved)
	if held := readLine(t, out); held != "true" {
		t.Errorf("the renewed lease is held: %s", held)
	}
}
