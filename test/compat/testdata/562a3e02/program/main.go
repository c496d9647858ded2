// Command program is what a user of 562a3e02 wrote with the API that is new since 46203c6e. Later
// versions have to build it and run it, so nothing here is changed to suit them.
//
//	program NAMESPACE URL
//
// URL is that of a store, or those of Redis nodes with commas between them. REDLOCK_BEST_EFFORT=true
// selects best effort. Redis nodes get a user named NAMESPACE. The program prints "ok" and exits with 0,
// or panics with what went wrong.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
	"go.opentelemetry.io/otel/codes"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"example.com/redlock"
	"example.com/redlock/backend"
	redlockotel "example.com/redlock/contrib/otel"
	"example.com/redlock/etcd"
	"example.com/redlock/fence/redisgate"
	"example.com/redlock/postgres"
	"example.com/redlock/quorum"
	"example.com/redlock/redisnode"
	"example.com/redlock/zookeeper"
)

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
	connect := func(o redlock.Options) *redlock.Locker { return get(open(ctx, scheme, urls, o)) }

	lk := connect(o)
	get(lk.Init(ctx, nil))
	must(lk.Close(ctx))

	releaseNothing(ctx)
	failedSpans(ctx, connect, o)
	switch scheme {
	case "redis":
		secrets(ctx, connect, o, "default")
		rotation(ctx, urls, o)
		pingThroughWrapper(ctx, urls, o)
		readOnlyGate(ctx, urls[0], o.Namespace)
	case "redis+cluster", "redis+sentinel":
		secrets(ctx, connect, o, "default")
	case "postgres":
		secrets(ctx, connect, o, get(url.Parse(urls[0])).User.Username())
		must(os.Setenv("PGGSSENCMODE", "require"))
		_, err := postgres.Open(ctx, urls[0], &o)
		want(err, redlock.ErrBadOption)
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

// releaseNothing releases what a failed acquisition has returned.
func releaseNothing(ctx context.Context) {
	want((*redlock.Lease)(nil).Release(ctx), redlock.ErrBadOption)
	want((*redlock.Leases)(nil).Release(ctx), redlock.ErrBadOption)
}

// failedSpans finds error.type on the span of a wait that has timed out, and on no other.
func failedSpans(ctx context.Context, connect func(redlock.Options) *redlock.Locker, o redlock.Options) {
	recorder := tracetest.NewSpanRecorder()
	o.Observer = redlockotel.Observer(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder)))
	lk := connect(o)
	lease := get(lk.Acquire(ctx, "traced", nil))
	brief, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
	defer cancel()
	_, err := lk.Acquire(brief, "traced", nil)
	want(err, context.DeadlineExceeded)
	must(lease.Release(ctx))
	must(lk.Close(ctx))

	var types []string
	for _, span := range recorder.Ended() {
		for _, a := range span.Attributes() {
			if a.Key == "error.type" {
				check(span.Status().Code == codes.Error, "%s has an error.type, but has not failed", span.Name())
				types = append(types, span.Name()+" "+a.Value.AsString())
			}
		}
	}
	check(slices.Equal(types, []string{"redlock.wait timeout"}), "the failed spans are %q", types)
}

// lockOnce takes a lock with a new Locker, which has to log in, and closes the Locker.
func lockOnce(ctx context.Context, lk *redlock.Locker) error {
	lease, err := lk.Acquire(ctx, "job", nil)
	if err != nil {
		_ = lk.Close(ctx) // it cannot log in either
		return err
	}
	return errors.Join(lease.Release(ctx), lk.Close(ctx))
}

// secrets needs a server that refuses an unknown user, and accepts any password for the given one.
func secrets(ctx context.Context, connect func(redlock.Options) *redlock.Locker, o redlock.Options, user string) {
	var fetches atomic.Int64
	o.Authenticator = redlock.NewAuthenticator(func(context.Context) (redlock.Credentials, error) {
		fetches.Add(1)
		return redlock.Credentials{User: user, Password: "current"}, nil
	})
	must(lockOnce(ctx, connect(o)))
	must(lockOnce(ctx, connect(o)))
	check(fetches.Load() == 1, "two Lockers have fetched the secret %d times", fetches.Load())

	o.Authenticator = constant(redlock.Credentials{User: "former", Password: "expired"}, nil)
	want(lockOnce(ctx, connect(o)), redlock.ErrNotPermitted)

	o.ConnectWait = 300 * time.Millisecond
	o.Authenticator = constant(redlock.Credentials{}, errors.New("the vault is sealed"))
	want(lockOnce(ctx, connect(o)), redlock.ErrNoQuorum)
	o.Authenticator = constant(redlock.Credentials{User: user}, nil)
	want(lockOnce(ctx, connect(o)), redlock.ErrNoQuorum)
}

func constant(c redlock.Credentials, err error) redlock.Authenticator {
	return redlock.NewAuthenticator(func(context.Context) (redlock.Credentials, error) { return c, err })
}

// rotation changes a password on the servers and in the secret. The URLs name only the user.
func rotation(ctx context.Context, urls []string, o redlock.Options) {
	var secret atomic.Pointer[redlock.Credentials]
	o.Authenticator = redlock.NewAuthenticator(func(context.Context) (redlock.Credentials, error) { return *secret.Load(), nil })
	user := o.Namespace
	for _, password := range []string{"first", "second"} {
		var named []string
		for _, u := range urls {
			admin := redis.NewClient(get(redis.ParseURL(u)))
			must(admin.Do(ctx, "ACL", "SETUSER", user, "on", "resetpass", ">"+password, "~*", "&*", "+@all").Err())
			must(admin.Close())
			named = append(named, strings.Replace(u, "://", "://"+user+"@", 1))
		}
		secret.Store(&redlock.Credentials{User: user, Password: password})
		must(lockOnce(ctx, get(redlock.Open(ctx, named, &o))))
	}
}

// counting is a wrapper without Unwrap.
type counting struct {
	backend.Backend
	acquisitions atomic.Int64
}

func (c *counting) Acquire(ctx context.Context, r backend.Request) (backend.Lease, error) {
	c.acquisitions.Add(1)
	return c.Backend.Acquire(ctx, r)
}

// pingThroughWrapper sees the test lock of Ping.
func pingThroughWrapper(ctx context.Context, urls []string, o redlock.Options) {
	var nodes []quorum.Node
	for _, u := range urls {
		nodes = append(nodes, get(redisnode.Open(u, nil)))
	}
	config := quorum.Config{Namespace: o.Namespace, NodeTimeout: o.NodeTimeout, BestEffort: o.BestEffort, Logger: o.Logger}
	wrapper := &counting{Backend: get(quorum.New(nodes, &config))}
	lk := get(redlock.New(wrapper, &redlock.Options{TTL: o.TTL}))
	must(lk.Ping(ctx))
	check(wrapper.acquisitions.Load() > 0, "Ping has taken no lock through the wrapper")
	must(lk.Close(ctx))
}

// redis6 is a connection to a server that lacks EVAL_RO.
type redis6 struct{ client *redis.Client }

func (c redis6) Do(ctx context.Context, command ...string) (any, error) {
	if strings.EqualFold(command[0], "EVAL_RO") {
		return nil, errors.New("ERR unknown command 'EVAL_RO'")
	}
	var args []any
	for _, word := range command {
		args = append(args, word)
	}
	reply, err := c.client.Do(ctx, args...).Result()
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	return reply, err
}

// readOnlyGate has a Reader that can read, but not write.
func readOnlyGate(ctx context.Context, server, tag string) {
	client := redis.NewClient(get(redis.ParseURL(server)))
	defer client.Close()
	gate, key := get(redisgate.New(redis6{client}, tag)), "stock:{"+tag+"}"
	get(get(gate.Open(ctx, 1)).Do(ctx, "SET", key, "9"))
	reader := get(gate.OpenShared(ctx, 2))
	_, err := reader.Do(ctx, "SET", key, "0")
	want(err, redisgate.ErrBadKey)
	stock := get(reader.Do(ctx, "GET", key))
	check(stock == "9", "the stock is %v", stock)
}
