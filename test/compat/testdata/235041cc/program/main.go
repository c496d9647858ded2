// Command program is what a user of 235041cc wrote with the API that is new since 562a3e02. Later
// versions have to build it and run it, so nothing here is changed to suit them.
//
//	program NAMESPACE URL
//
// URL is that of a store, or those of Redis nodes with commas between them. REDLOCK_BEST_EFFORT=true
// selects best effort. The program prints "ok" and exits with 0, or panics with what went wrong.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"example.com/redlock"
	"example.com/redlock/elect"
	"example.com/redlock/etcd"
	"example.com/redlock/memnode"
	"example.com/redlock/once"
	"example.com/redlock/postgres"
	"example.com/redlock/quorum"
	"example.com/redlock/semaphore"
	"example.com/redlock/zookeeper"
)

var errWork = errors.New("the work has failed")

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	o := redlock.Options{
		Namespace: os.Args[1], TTL: 30 * time.Second, NodeTimeout: 5 * time.Second,
		Owner: "ann", BestEffort: os.Getenv("REDLOCK_BEST_EFFORT") == "true", Logger: slog.New(slog.DiscardHandler),
	}
	scheme, _, _ := strings.Cut(os.Args[2], "://")
	urls := []string{os.Args[2]}
	if scheme == "redis" {
		urls = strings.Split(os.Args[2], ",")
	}
	lk, other := get(open(ctx, scheme, urls, o)), get(open(ctx, scheme, urls, o))
	get(lk.Init(ctx, nil))

	fillOnce(ctx, lk, other)
	failOnce(ctx, lk, other)
	raisedLimit(ctx, lk)
	ownLabel(ctx, lk, other)
	joinedError(ctx, lk)
	must(errors.Join(lk.Close(ctx), other.Close(ctx)))
	if scheme == "redis" {
		portAlone(ctx, urls, o)
		eviction(ctx, o.Logger)
	}
	fmt.Println("ok")
}

func open(ctx context.Context, scheme string, urls []string, o redlock.Options) (*redlock.Locker, error) {
	switch scheme {
	case "postgres":
		return postgres.Open(ctx, urls[0], &o)
	case "etcd":
		return etcd.Open(ctx, urls[0], &o)
	case "zk":
		return zookeeper.Open(ctx, urls[0], &o)
	}
	return redlock.Open(ctx, urls, &o)
}

func must(err error) { want(err, nil) }

func get[T any](v T, err error) T {
	must(err)
	return v
}

func want(err, target error) {
	check(errors.Is(err, target), "got error %v, want %v", err, target)
}

func check(ok bool, what string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(what, args...))
	}
}

// fillOnce has the callers of two Lockers miss a cache together. One fills it, and the others wait for that.
func fillOnce(ctx context.Context, lockers ...*redlock.Locker) {
	const callers = 6
	var filled atomic.Bool
	var works, ran atomic.Int64
	var missed, finished sync.WaitGroup
	missed.Add(callers)
	work := func(context.Context, *redlock.Lease) error {
		works.Add(1)
		missed.Wait()
		filled.Store(true)
		return nil
	}
	for i := range callers {
		miss := sync.OnceFunc(missed.Done)
		done := func(context.Context) (bool, error) {
			defer miss()
			return filled.Load(), nil
		}
		finished.Go(func() {
			if get(once.Do(ctx, lockers[i%len(lockers)], "page", nil, done, work)) {
				ran.Add(1)
			}
			check(filled.Load(), "Do has returned without a result")
		})
	}
	finished.Wait()
	check(works.Load() == 1 && ran.Load() == 1, "the work has run %d times, and %d callers say that they ran it", works.Load(), ran.Load())
}

// failOnce sees the errors of once.Do. None of them is remembered, so the next call works again.
func failOnce(ctx context.Context, lk, other *redlock.Locker) {
	missing := func(context.Context) (bool, error) { return false, nil }
	present := func(context.Context) (bool, error) { return true, nil }
	never := func(context.Context, *redlock.Lease) error { panic("the work has run") }

	ran, err := once.Do(ctx, lk, "token", &once.Options{TTL: 20 * time.Second}, missing, func(working context.Context, l *redlock.Lease) error {
		check(time.Until(l.Deadline()) <= 20*time.Second, "the lease lasts for %v", time.Until(l.Deadline()))
		for _, wait := range []time.Duration{redlock.NoWait, 300 * time.Millisecond} {
			_, err := once.Do(ctx, other, "token", &once.Options{Wait: wait}, missing, never)
			want(err, redlock.ErrHeld)
		}
		check(!get(once.Do(ctx, other, "token", nil, present, never)), "Do says that it ran, although the result exists")
		_, err := once.Do(working, lk, "token", nil, missing, never)
		want(err, redlock.ErrNested)
		return errWork
	})
	want(err, errWork)
	check(ran, "Do denies that the failed work ran")

	_, err = once.Do(ctx, lk, "token", nil, func(context.Context) (bool, error) { return false, os.ErrPermission }, never)
	want(err, os.ErrPermission)
	ran = get(once.Do(ctx, lk, "token", nil, missing, func(context.Context, *redlock.Lease) error { return nil }))
	check(ran, "the work has not run again after its failure")
}

// raisedLimit gets a new slot while a caller of the same Locker waits under the old limit.
func raisedLimit(ctx context.Context, lk *redlock.Locker) {
	old := get(semaphore.New(lk, "import", 1))
	first := get(old.Acquire(ctx, nil))
	var waiter sync.WaitGroup
	waiter.Go(func() { must(get(old.Acquire(ctx, nil)).Release(ctx)) })
	for !get(lk.Inspect(ctx, "import#entrance")).Held {
		time.Sleep(50 * time.Millisecond)
	}
	second := get(get(semaphore.New(lk, "import", 2)).Acquire(ctx, nil))
	must(errors.Join(second.Release(ctx), first.Release(ctx)))
	waiter.Wait()
}

// ownLabel has a candidate wait behind a lease with its own label, as it does after a restart.
func ownLabel(ctx context.Context, lk, predecessor *redlock.Locker) {
	left := get(predecessor.Acquire(ctx, "leader", nil))
	release := sync.OnceFunc(func() { go func() { must(left.Release(ctx)) }() })
	var candidate *elect.Candidate
	var leaders []string
	candidate = elect.New(lk, "leader", &elect.Options{
		OnWait: func(w redlock.Wait) {
			if w.Owner == "ann" {
				release()
			}
		},
		OnLeader: func(owner string) {
			check(owner == "" || candidate.IsLeader(), "a waiting candidate names %q as the leader", owner)
			leaders = append(leaders, owner)
		},
	})
	must(candidate.Run(ctx, func(context.Context, *redlock.Lease) error { return nil }))
	check(slices.Equal(leaders, []string{"ann", ""}), "the leaders were %q", leaders)
}

// joinedError gets the error that a leader's work has joined to its context's error.
func joinedError(ctx context.Context, lk *redlock.Locker) {
	ctx, shutDown := context.WithCancel(ctx)
	defer shutDown()
	err := elect.New(lk, "saver", nil).Run(ctx, func(term context.Context, _ *redlock.Lease) error {
		shutDown()
		<-term.Done()
		return errors.Join(term.Err(), errWork)
	})
	want(err, context.Canceled)
	want(err, errWork)
}

// portAlone shares its locks with a client that calls the same servers localhost.
func portAlone(ctx context.Context, urls []string, o redlock.Options) {
	o.Namespace += "-ports"
	var ports, named []string
	for _, u := range urls {
		port := u[strings.LastIndex(u, ":"):]
		ports, named = append(ports, port), append(named, "localhost"+port)
	}
	short, full := get(redlock.Open(ctx, ports, &o)), get(redlock.Open(ctx, named, &o))
	get(full.Init(ctx, nil))
	lease := get(short.Acquire(ctx, "job", nil))
	_, err := full.TryAcquire(ctx, "job", nil)
	want(err, redlock.ErrHeld)
	must(errors.Join(lease.Release(ctx), short.Close(ctx), full.Close(ctx)))
}

// eviction finds HasEvicted set once a node has evicted a lease. The node is in memory, because other programs
// use the servers too.
func eviction(ctx context.Context, log *slog.Logger) {
	node := memnode.New("cache")
	node.MayEvict(true)
	lk := get(redlock.New(get(quorum.New([]quorum.Node{node}, &quorum.Config{NodeTimeout: 5 * time.Second, Logger: log})), nil))
	get(lk.Init(ctx, &redlock.InitOptions{Force: true}))
	get(lk.Acquire(ctx, "job", nil))
	check(!lk.Nodes(ctx)[0].HasEvicted, "HasEvicted is set before an eviction")
	node.Evict()
	check(lk.Nodes(ctx)[0].HasEvicted, "HasEvicted is not set after an eviction")
	_ = lk.Close(ctx) // the lease is lost
}
