package main

import (
	"context"
	"database/sql"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/go-co-op/gocron/v2"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/redis/go-redis/v9"
	"github.com/robfig/cron/v3"
	clientv3 "go.etcd.io/etcd/client/v3"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"example.com/redlock"
	cronlock "example.com/redlock/contrib/cron"
	gocronlock "example.com/redlock/contrib/gocron"
	"example.com/redlock/contrib/goredis"
	redlockotel "example.com/redlock/contrib/otel"
	redlockprom "example.com/redlock/contrib/prometheus"
	"example.com/redlock/etcd"
	"example.com/redlock/fence"
	"example.com/redlock/fence/sqlgate"
	"example.com/redlock/postgres"
	"example.com/redlock/postgres/pgxgate"
)

// useOwnClient makes Lockers from the application's clients, which must share their locks with the Locker from a URL.
func (s store) useOwnClient(ctx context.Context, fromURL *redlock.Locker) {
	var lockers []*redlock.Locker
	_, hosts, _ := strings.Cut(s.url, "://")
	switch s.scheme {
	case "redis":
		var clients []redis.UniversalClient
		for u := range strings.SplitSeq(s.url, ",") {
			clients = append(clients, redis.NewClient(get(redis.ParseURL(u))))
		}
		lockers = append(lockers, get(goredis.New(&s.options, clients...)))
	case "redis+cluster":
		client := redis.NewClusterClient(&redis.ClusterOptions{Addrs: strings.Split(hosts, ",")})
		lockers = append(lockers, get(goredis.New(&s.options, client)))
	case "redis+sentinel":
		sentinels, master, _ := strings.Cut(hosts, "/")
		failover := &redis.FailoverOptions{SentinelAddrs: strings.Split(sentinels, ","), MasterName: master}
		lockers = append(lockers, get(goredis.NewFailover(&s.options, failover)))
	case "postgres":
		pool := get(pgxpool.New(ctx, s.url))
		defer pool.Close()
		lockers = append(lockers, get(postgres.New(pool, &s.options)), get(postgres.NewDB(get(sql.Open("pgx", s.url)), &s.options)))
	case "etcd":
		config := clientv3.Config{Endpoints: strings.Split(hosts, ",")}
		lockers = append(lockers, get(etcd.New(config, &s.options)), get(etcd.NewWithPrefix(config, s.options.Namespace+"/", &s.options)))
	}
	for _, lk := range lockers {
		must(lk.Do(ctx, "own client", nil, func(context.Context, *redlock.Lease) error {
			wantHeld(ctx, fromURL, "own client")
			return nil
		}))
		must(lk.Close(ctx))
	}
}

// observe collects metrics and traces together.
func (s store) observe(ctx context.Context) {
	metrics, registry, spans := redlockprom.New(), prometheus.NewRegistry(), tracetest.NewSpanRecorder()
	registry.MustRegister(metrics)
	traces := redlockotel.Observer(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans)))
	o := s.options
	o.Observer = func(e redlock.Event) {
		metrics.Observe(e)
		traces(e)
	}
	lk := s.open(ctx, o)
	must(lk.Do(ctx, "observed", nil, nothing))
	must(lk.Close(ctx))

	var names []string
	for _, family := range get(registry.Gather()) {
		names = append(names, family.GetName())
	}
	for _, span := range spans.Ended() {
		names = append(names, span.Name())
	}
	for _, name := range []string{
		"redlock_waiters", "redlock_acquires_total", "redlock_wait_duration_seconds", "redlock_leases_held",
		"redlock_hold_duration_seconds", "redlock.wait", "redlock.hold",
	} {
		check(slices.Contains(names, name), "%s is not among %q", name, names)
	}
}

// useSchedulers runs a job under robfig/cron and under gocron.
func useSchedulers(ctx context.Context, lk *redlock.Locker) {
	runs := make(chan struct{}, 1)
	backup := func() {
		select {
		case runs <- struct{}{}:
		default:
		}
	}
	awaitRun := func(scheduler string) {
		select {
		case <-runs:
		case <-ctx.Done():
			panic(scheduler + " has not run its job")
		}
	}

	work := func(context.Context, *redlock.Lease) error {
		backup()
		return nil
	}
	c := cron.New()
	c.Entry(get(cronlock.AddJob(ctx, c, lk, "backup", "CRON_TZ=UTC 0 3 * * *", nil, work))).Job.Run()
	awaitRun("robfig/cron")

	s := get(gocron.NewScheduler(gocron.WithLocation(time.UTC)))
	nightly := get(gocronlock.NewJob(s, lk, "report", "0 3 * * *", nil, work))
	s.Start()
	must(nightly.RunNow())
	awaitRun("gocron")
	must(s.Shutdown())
}

// writeFenced sells apples through both SQL gates and in the lock's own database, and then tries a late write.
func (s store) writeFenced(ctx context.Context, lk *redlock.Locker) {
	pool := get(pgxpool.New(ctx, s.url))
	defer pool.Close()
	db, gate := stdlib.OpenDBFromPool(pool), sqlgate.New(nil)
	defer db.Close()
	must(pgxgate.CreateTable(ctx, pool))
	must(sqlgate.CreateTable(ctx, db))
	get(pool.Exec(ctx, "CREATE TABLE stock AS SELECT 20 AS count"))
	const sale = "UPDATE stock SET count = count - 3"
	sell := func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, sale)
		return err
	}

	late := get(lk.Acquire(ctx, "apples", nil))
	must(pgxgate.Do(ctx, pool, late.Name(), late.Token(), sell))
	must(late.Release(ctx))
	lease := get(lk.Acquire(ctx, "apples", nil))
	must(gate.Do(ctx, db, lease.Name(), lease.Token(), func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, sale)
		return err
	}))
	must(postgres.Transact(ctx, pool, s.options.Namespace, lease, sell))
	must(lease.Release(ctx))
	must(postgres.Do(ctx, lk, pool, s.options.Namespace, "apples", sell))
	want(pgxgate.Do(ctx, pool, late.Name(), late.Token(), sell), fence.ErrStale)

	var left int
	must(pool.QueryRow(ctx, "SELECT count FROM stock").Scan(&left))
	check(left == 8, "%d of 20 apples are left after four sales of three", left)
}

// takePasswordFromSecret logs in with a URL that names no user.
func (s store) takePasswordFromSecret(ctx context.Context) {
	u := get(url.Parse(s.url))
	user := u.User.Username()
	u.User = nil
	s.url = u.String()
	s.options.Authenticator = redlock.NewAuthenticator(func(context.Context) (redlock.Credentials, error) {
		return redlock.Credentials{User: user, Password: "secret"}, nil
	})
	lk := s.open(ctx, s.options)
	must(lk.Ping(ctx))
	must(lk.Close(ctx))
}
