// Command program is what a user of e1fbaa2 wrote with the API that is new since 62b49af. Later
// versions have to build it and run it, so nothing here is changed to suit them.
//
//	program NAMESPACE URL
//
// URL is that of a store, or those of Redis nodes with commas between them. REDLOCK_BEST_EFFORT=true
// selects best effort. The program prints "ok" and exits with 0, or panics with what went wrong.
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	cronlock "example.com/redlock/contrib/cron"
	gocronlock "example.com/redlock/contrib/gocron"
	"example.com/redlock/contrib/goredis"
	redlockprom "example.com/redlock/contrib/prometheus"
	"example.com/redlock/elect"
	"example.com/redlock/etcd"
	"example.com/redlock/every"
	"example.com/redlock/locktest"
	"example.com/redlock/postgres"
	"example.com/redlock/redisnode"
	"example.com/redlock/semaphore"
	"example.com/redlock/zookeeper"
)

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	o := redlock.Options{
		Namespace: os.Args[1], TTL: 30 * time.Second, NodeTimeout: 5 * time.Second,
		Owner: "ann", BestEffort: os.Getenv("REDLOCK_BEST_EFFORT") == "true",
	}
	scheme, address, _ := strings.Cut(os.Args[2], "://")
	urls := []string{os.Args[2]}
	if scheme == "redis" {
		urls = strings.Split(os.Args[2], ",")
	}
	lk := get(open(ctx, scheme, urls, o))
	get(lk.Init(ctx, nil))

	leases(ctx, lk)
	slots(ctx, lk)
	election(ctx, lk)
	gocronElector(ctx, lk)
	observed(ctx, scheme, urls, o)
	if scheme == "zk" {
		want(every.Check(lk, time.Hour), redlock.ErrUnsupported)
	} else {
		periods(ctx, lk)
		schedulers(ctx, lk)
	}
	switch {
	case scheme == "postgres":
		databaseSQL(ctx, lk, urls[0], o)
	case strings.HasPrefix(scheme, "redis"):
		ownDialer(ctx, lk, urls, o)
		goRedis(ctx, lk, scheme, address, urls, o)
	}
	must(lk.Close(ctx))

	inMemory := locktest.InMemory()
	must(inMemory.Do(ctx, "example", nil, nothing))
	must(inMemory.Close(ctx))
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

func failure[T any](_ T, err error) error { return err }

func want(err, target error) {
	check(errors.Is(err, target), "got error %v, want %v", err, target)
}

func check(ok bool, what string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(what, args...))
	}
}

func await(ctx context.Context, what string, done func() bool) {
	for !done() {
		check(ctx.Err() == nil, "waited in vain until %s", what)
		time.Sleep(20 * time.Millisecond)
	}
}

func nothing(context.Context, *redlock.Lease) error { return nil }

func leases(ctx context.Context, lk *redlock.Locker) {
	lease := get(lk.Acquire(ctx, "job", nil))
	check(lease.Owner() == "ann" && get(lk.Inspect(ctx, "job")).Owner == "ann", "the owner is %q", lease.Owner())
	must(lease.Do(ctx, nothing))
	want(context.Cause(lease.Context()), redlock.ErrReleased)
}

func slots(ctx context.Context, lk *redlock.Locker) {
	want(failure(semaphore.New(lk, "import", semaphore.MaxSlots+1)), redlock.ErrBadOption)
	sem := get(semaphore.New(lk, "import", 2))
	first := get(sem.Acquire(ctx, &semaphore.Options{Owner: "bob", TTL: 20 * time.Second, MaxHold: time.Hour}))
	second := get(sem.TryAcquire(ctx, nil))
	check(first.Index == 0 && second.Index == 1 && second.Name() == "import#1", "slots %d and %s", first.Index, second.Name())
	want(failure(sem.TryAcquire(ctx, nil)), redlock.ErrHeld)
	want(failure(sem.Acquire(ctx, &semaphore.Options{Wait: redlock.NoWait})), redlock.ErrHeld)

	var waiter sync.WaitGroup
	waiter.Go(func() {
		must(sem.Do(ctx, &semaphore.Options{Owner: "cy"}, func(_ context.Context, slot *semaphore.Slot) error {
			check(slot.Index == 1 && slot.Token() > second.Token(), "slot %d with token %d", slot.Index, slot.Token())
			return nil
		}))
	})
	await(ctx, "cy waits for a slot", func() bool {
		st := get(sem.Inspect(ctx))
		return st.Slots[0].Owner == "bob" && st.Waiting == 1 && st.Line[0].Owner == "cy"
	})
	must(second.Release(ctx))
	waiter.Wait()
	must(first.Release(ctx))
}

func election(ctx context.Context, lk *redlock.Locker) {
	campaign, resign := context.WithCancel(ctx)
	terms := make(chan *redlock.Lease, 3)
	var running sync.WaitGroup
	var heard atomic.Bool
	candidate := func(owner string) *elect.Candidate {
		c := elect.New(lk, "leader", &elect.Options{Owner: owner, OnLeader: func(leader string) {
			heard.CompareAndSwap(false, leader != "" && leader != owner)
		}})
		running.Go(func() {
			want(c.Run(campaign, func(ctx context.Context, l *redlock.Lease) error {
				terms <- l
				<-ctx.Done()
				check(campaign.Err() != nil || errors.Is(context.Cause(ctx), elect.ErrSteppedDown), "the term ends with %v", context.Cause(ctx))
				return nil
			}), context.Canceled)
		})
		return c
	}
	bob := candidate("bob")
	first := <-terms
	cy := candidate("cy")
	await(ctx, "cy follows bob", func() bool {
		return cy.Leader() == "bob" && heard.Load() && get(lk.Inspect(ctx, "leader")).Waiting == 1
	})
	check(bob.IsLeader() && !cy.IsLeader(), "bob does not lead alone")
	bob.StepDown()
	second := <-terms
	check(second.Owner() == "cy" && second.Token() > first.Token(), "%s leads with token %d", second.Owner(), second.Token())
	resign()
	running.Wait()
}

func periods(ctx context.Context, lk *redlock.Locker) {
	want(every.Check(lk, every.MinPeriod-1), redlock.ErrBadOption)
	failed := errors.New("the job has failed")
	ran, err := every.Do(ctx, lk, "nightly", 24*time.Hour, &every.Options{RetryFailed: true},
		func(context.Context, *redlock.Lease) error { return failed })
	check(ran && errors.Is(err, failed), "a failing job: %v, %v", ran, err)
	check(get(every.Do(ctx, lk, "nightly", 24*time.Hour, nil, nothing)), "the failed period is not free")
	check(!get(every.Do(ctx, lk, "nightly", 24*time.Hour, nil, nothing)), "the job has run twice")
	want(failure(every.Acquire(ctx, lk, "nightly", 24*time.Hour, nil)), redlock.ErrHeld)
}

func schedulers(ctx context.Context, lk *redlock.Locker) {
	runs := 0
	job := get(cronlock.NewJob(ctx, lk, "cron", time.Hour, &cronlock.Options{MaxHold: time.Minute},
		func(context.Context, *redlock.Lease) error { runs++; return nil }))
	job.Run()
	job.Run()
	check(runs == 1, "%d runs for one tick", runs)

	locker := get(gocronlock.NewLocker(lk, time.Hour, &gocronlock.Options{OnError: func(_ string, err error) { must(err) }}))
	must(get(locker.Lock(ctx, "gocron")).Unlock(ctx))
	want(failure(locker.Lock(ctx, "gocron")), redlock.ErrHeld)
}

func gocronElector(ctx context.Context, lk *redlock.Locker) {
	elector := gocronlock.NewElector(lk, "elector", nil)
	want(elector.IsLeader(ctx), gocronlock.ErrNotLeader)
	campaign, resign := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { want(elector.Run(campaign), context.Canceled) })
	await(ctx, "the elector leads", func() bool { return elector.IsLeader(ctx) == nil })
	resign()
	running.Wait()
}

// observed checks the new events, and the names and labels of the metrics that are made of them.
func observed(ctx context.Context, scheme string, urls []string, o redlock.Options) {
	collector := redlockprom.NewGrouped(func(string) string { return "jobs" }, "jobs")
	registry := prometheus.NewRegistry()
	registry.MustRegister(collector)
	var kinds sync.Map
	o.Observer = func(e redlock.Event) {
		collector.Observe(e)
		kinds.Store(e.Kind, e)
	}
	lk := get(open(ctx, scheme, urls, o))
	lease := get(lk.Acquire(ctx, "observed", nil))
	want(failure(lk.TryAcquire(ctx, "observed", nil)), redlock.ErrHeld)
	must(lk.Break(ctx, "observed", nil))
	check(lease.Extend(ctx) != nil, "a broken lease was extended")
	for _, kind := range []redlock.EventKind{redlock.EventAcquiring, redlock.EventAcquireFailed, redlock.EventLost} {
		await(ctx, "the observer hears of "+string(kind), func() bool { _, ok := kinds.Load(kind); return ok })
	}
	lost, _ := kinds.Load(redlock.EventLost)
	check(lost.(redlock.Event).Loss == redlock.LossRemoved && lost.(redlock.Event).Held > 0, "the loss: %+v", lost)

	var series []string
	for _, family := range get(registry.Gather()) {
		for _, metric := range family.GetMetric() {
			text := family.GetName()
			for _, label := range metric.GetLabel() {
				text += " " + label.GetName() + "=" + label.GetValue()
			}
			series = append(series, fmt.Sprint(text, " ", metric.GetCounter().GetValue()+float64(metric.GetHistogram().GetSampleCount())))
		}
	}
	for _, wanted := range []string{
		"redlock_waiters group=jobs 0", "redlock_leases_held group=jobs 0",
		"redlock_acquires_total group=jobs outcome=acquired 1", "redlock_acquires_total group=jobs outcome=held 1",
		"redlock_wait_duration_seconds group=jobs result=failed 1", "redlock_hold_duration_seconds group=jobs 1",
		"redlock_leases_lost_total group=jobs reason=removed 1",
	} {
		check(slices.Contains(series, wanted), "%q is not among %q", wanted, series)
	}
	must(lk.Close(ctx))
}

// sameLocks checks that two Lockers exclude each other, and closes the second.
func sameLocks(ctx context.Context, lk, other *redlock.Locker) {
	must(lk.Do(ctx, "same", nil, func(context.Context, *redlock.Lease) error {
		want(failure(other.TryAcquire(ctx, "same", nil)), redlock.ErrHeld)
		return nil
	}))
	must(other.Close(ctx))
}

func databaseSQL(ctx context.Context, lk *redlock.Locker, url string, o redlock.Options) {
	db := get(sql.Open("pgx", url))
	defer db.Close()
	sameLocks(ctx, lk, get(postgres.NewDB(db, &o)))

	writes := 0
	write := func(tx *sql.Tx) error {
		writes++
		return failure(tx.ExecContext(ctx, "SELECT 1"))
	}
	must(postgres.DoSQL(ctx, lk, db, o.Namespace, "invoice/42", write))
	lease := get(lk.Acquire(ctx, "invoice/42", nil))
	must(postgres.TransactSQL(ctx, db, o.Namespace, lease, write))
	must(lease.Release(ctx))
	want(postgres.TransactSQL(ctx, db, o.Namespace, lease, write), redlock.ErrLost)
	check(writes == 2, "%d writes", writes)
}

func ownDialer(ctx context.Context, lk *redlock.Locker, urls []string, o redlock.Options) {
	var dialed, asked atomic.Bool
	hooks := &redisnode.Hooks{
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			dialed.Store(true)
			return new(net.Dialer).DialContext(ctx, network, address)
		},
		Credentials: func(context.Context) (user, password string, err error) {
			asked.Store(true)
			return "", "", nil
		},
	}
	var nodes []*redisnode.Node
	for _, url := range urls {
		check(!redisnode.UsesTLS(url), "%s uses TLS", url)
		nodes = append(nodes, get(redisnode.OpenAll(url, &redisnode.Options{Hooks: hooks, BestEffort: o.BestEffort}))...)
	}
	sameLocks(ctx, lk, get(redlock.OpenNodes(nodes, &o)))
	check(dialed.Load() && asked.Load(), "a hook was not called")
}

func goRedis(ctx context.Context, lk *redlock.Locker, scheme, address string, urls []string, o redlock.Options) {
	hosts, master, _ := strings.Cut(address, "/")
	var clients []redis.UniversalClient
	switch scheme {
	case "redis+sentinel":
		sameLocks(ctx, lk, get(goredis.NewFailover(&o, &redis.FailoverOptions{MasterName: master, SentinelAddrs: strings.Split(hosts, ",")})))
		return
	case "redis+cluster":
		clients = append(clients, redis.NewClusterClient(&redis.ClusterOptions{Addrs: strings.Split(hosts, ",")}))
	default:
		for _, url := range urls {
			clients = append(clients, redis.NewClient(get(redis.ParseURL(url))))
		}
	}
	sameLocks(ctx, lk, get(goredis.New(&o, clients...)))
}
