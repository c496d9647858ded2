// Command program is what a user of 62b49af wrote for all four stores. Later versions have to
// build it and run it, so nothing here is changed to suit them.
//
//	program NAMESPACE URL
//
// URL is that of a store, or those of Redis nodes with commas between them. The program prints
// "ok" and leaves with 0, or panics with what went wrong.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	clientv3 "go.etcd.io/etcd/client/v3"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/fence"
	"example.com/redlock/postgres"
	"example.com/redlock/zookeeper"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	var acquired atomic.Bool
	o := &redlock.Options{Namespace: os.Args[1], TTL: 30 * time.Second, NodeTimeout: 5 * time.Second}
	o.Observer = func(e redlock.Event) { acquired.CompareAndSwap(false, e.Kind == redlock.EventAcquired) }
	url := os.Args[2]
	scheme, _, _ := strings.Cut(url, "://")
	lk := get(open(ctx, scheme, url, o))
	get(lk.Init(ctx, nil))

	exclusion(ctx, lk)
	sharing(ctx, lk)
	sets(ctx, lk)
	operators(ctx, lk)
	if scheme == "zk" {
		refusals(ctx, lk)
	} else {
		handles(ctx, lk)
		keptNames(ctx, lk)
	}
	switch scheme {
	case "postgres":
		ownPool(ctx, lk, url, o)
	case "etcd":
		ownClient(ctx, lk, url, o)
	}

	must(lk.Close(ctx))
	want(lk.Do(ctx, "late", nil, nothing), redlock.ErrClosed)
	check(acquired.Load(), "the observer has heard of no lease")
	fmt.Println("ok")
}

func open(ctx context.Context, scheme, url string, o *redlock.Options) (*redlock.Locker, error) {
	switch scheme {
	case "postgres":
		return postgres.Open(ctx, url, o)
	case "etcd":
		return etcd.Open(ctx, url, o)
	case "zk":
		return zookeeper.Open(ctx, url, o)
	}
	return redlock.Open(ctx, strings.Split(url, ","), o)
}

func must(err error) { want(err, nil) }

func get[T any](v T, err error) T {
	must(err)
	return v
}

func failure[T any](_ T, err error) error { return err }

func want(err, target error) {
	check(errors.Is(err, target), "got error %v, want %v", err, target)
}

func check(ok bool, what string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(what, args...))
	}
}

func nothing(context.Context, *redlock.Lease) error { return nil }

func exclusion(ctx context.Context, lk *redlock.Locker) {
	first := get(lk.Acquire(ctx, "invoice/42", &redlock.AcquireOptions{Owner: "ann", MaxHold: time.Hour}))
	check(first.Name() == "invoice/42" && first.Deadline().After(time.Now()), "%s until %v", first.Name(), first.Deadline())
	want(failure(lk.Acquire(first.Context(), "invoice/42", nil)), redlock.ErrNested)
	want(failure(lk.TryAcquire(ctx, "invoice/42", nil)), redlock.ErrHeld)
	want(failure(lk.Acquire(ctx, "x", &redlock.AcquireOptions{TTL: time.Nanosecond})), redlock.ErrBadOption)
	must(first.Extend(ctx))

	waits, tokens := make(chan struct{}, 1), make(chan fence.Token, 1)
	patient := &redlock.AcquireOptions{OnWait: func(redlock.Wait) {
		select {
		case waits <- struct{}{}:
		default:
		}
	}}
	go func() {
		next := get(lk.Acquire(ctx, "invoice/42", patient))
		must(next.Release(ctx))
		tokens <- next.Token()
	}()
	<-waits
	must(first.Release(ctx))
	want(context.Cause(first.Context()), redlock.ErrReleased)
	next := <-tokens
	check(next > first.Token(), "token %d after %d", next, first.Token())
}

func sharing(ctx context.Context, lk *redlock.Locker) {
	shared := &redlock.AcquireOptions{Mode: redlock.Shared}
	must(lk.Do(ctx, "report", shared, func(context.Context, *redlock.Lease) error {
		second := get(lk.TryAcquire(ctx, "report", shared))
		st := get(lk.Inspect(ctx, "report"))
		check(st.Held && st.Readers == 2, "two readers: %+v", st)
		want(failure(lk.TryAcquire(ctx, "report", nil)), redlock.ErrHeld)
		return second.Release(ctx)
	}))
}

func sets(ctx context.Context, lk *redlock.Locker) {
	both := get(lk.AcquireAll(ctx, []string{"set/b", "set/a"}, nil))
	check(slices.Equal(both.Names(), []string{"set/a", "set/b"}) && both.Token("set/a") > 0, "names %q", both.Names())
	must(both.Extend(ctx))
	listed := get(lk.List(ctx, "set/*"))
	check(len(listed) == 2 && listed[0].Name == "set/a", "list: %+v", listed)
	must(both.Release(ctx))
}

func operators(ctx context.Context, lk *redlock.Locker) {
	for _, node := range lk.Nodes(ctx) {
		must(node.Err)
	}
	lease := get(lk.Acquire(ctx, "stuck", &redlock.AcquireOptions{Owner: "ann"}))
	st := get(lk.Inspect(ctx, "stuck"))
	check(st.Held && st.Owner == "ann" && st.Token == lease.Token() && st.Remaining > 0, "held: %+v", st)
	must(lk.Break(ctx, "stuck", nil))
	check(lease.Extend(ctx) != nil, "a broken lease was extended")
	<-lease.Context().Done()
	want(context.Cause(lease.Context()), redlock.ErrLost)
	must(lk.Break(ctx, "stuck", &redlock.BreakOptions{Now: true}))
	must(lk.Do(ctx, "stuck", nil, nothing))
}

func handles(ctx context.Context, lk *redlock.Locker) {
	first := get(lk.Acquire(ctx, "deploy", &redlock.AcquireOptions{NoRenew: true}))
	handle := get(first.Handle())
	second := get(lk.Resume(ctx, handle, nil))
	check(second.Token() > first.Token(), "token %d after %d", second.Token(), first.Token())
	want(failure(lk.Resume(ctx, handle, nil)), redlock.ErrLost)
	must(lk.ReleaseHandle(ctx, get(second.Handle())))
}

func keptNames(ctx context.Context, lk *redlock.Locker) {
	check(lk.Limits().MaxKeep >= time.Hour, "limits: %+v", lk.Limits())
	lease := get(lk.Acquire(ctx, "nightly", &redlock.AcquireOptions{MinHold: time.Hour}))
	must(lease.Release(ctx))
	want(failure(lk.TryAcquire(ctx, "nightly", nil)), redlock.ErrHeld)
	must(lease.EndMinHold(ctx))
	must(lk.Do(ctx, "nightly", nil, nothing))
}

// refusals are for what ZooKeeper cannot do.
func refusals(ctx context.Context, lk *redlock.Locker) {
	want(failure(lk.Acquire(ctx, "nightly", &redlock.AcquireOptions{MinHold: time.Hour})), redlock.ErrUnsupported)
	must(lk.Do(ctx, "deploy", nil, func(_ context.Context, lease *redlock.Lease) error {
		want(failure(lease.Handle()), redlock.ErrUnsupported)
		return nil
	}))
}

// sameLocks checks that two Lockers exclude each other, and closes the second.
func sameLocks(ctx context.Context, lk, other *redlock.Locker) {
	must(lk.Do(ctx, "same", nil, func(context.Context, *redlock.Lease) error {
		want(failure(other.TryAcquire(ctx, "same", nil)), redlock.ErrHeld)
		return nil
	}))
	must(other.Close(ctx))
}

func ownPool(ctx context.Context, lk *redlock.Locker, url string, o *redlock.Options) {
	pool := get(pgxpool.New(ctx, url))
	defer pool.Close()
	get(pool.Exec(ctx, get(postgres.Schema(o.Namespace))))
	sameLocks(ctx, lk, get(postgres.New(pool, o)))
	sameLocks(ctx, lk, get(postgres.NewListening(pool, pool, o)))

	writes := 0
	write := func(tx pgx.Tx) error {
		writes++
		return failure(tx.Exec(ctx, "SELECT 1"))
	}
	must(postgres.Do(ctx, lk, pool, o.Namespace, "invoice/42", write))
	lease := get(lk.Acquire(ctx, "invoice/42", nil))
	must(postgres.Transact(ctx, pool, o.Namespace, lease, write))
	must(lease.Release(ctx))
	want(postgres.Transact(ctx, pool, o.Namespace, lease, write), redlock.ErrLost)
	check(writes == 2, "%d writes", writes)
}

func ownClient(ctx context.Context, lk *redlock.Locker, url string, o *redlock.Options) {
	client := get(clientv3.NewFromURL(strings.TrimPrefix(url, "etcd://")))
	defer client.Close()
	sameLocks(ctx, lk, get(etcd.New(client, o)))
}
