//go:build unix

package service

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/testaid"
	storeclient "example.com/redlock/test/internal/client"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/setup"
)

// longestError is "about 200 characters", with the names and addresses of these tests.
const longestError = 220

// patientTimeout is for servers that answer or refuse at once. A timeout would hide what they say, or add to it.
const patientTimeout = 5 * time.Second

// wantShort checks that a Locker fails to acquire a lock because of reason, with an error that has cause, and that
// this error and those in its log are short.
func wantShort(t *testing.T, store setup.Store, urls []string, o redlock.Options, reason error, cause string) {
	t.Helper()
	o.FailFast = true
	if cause != "" {
		o.NodeTimeout = patientTimeout
	}
	measure := func(_ []string, a slog.Attr) slog.Attr {
		if err, ok := a.Value.Any().(error); ok && len(err.Error()) > longestError {
			t.Errorf("an error has %d characters: %v", len(err.Error()), err)
		}
		return a
	}
	log := &testaid.Buffer{}
	o.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{ReplaceAttr: measure}))
	lk, err := storeclient.Target{Store: store, URLs: urls}.Open(t.Context(), o)
	fixture.Must(t, err)
	_, err = lk.TryAcquire(t.Context(), "invoice/42", nil)
	_ = lk.Close(t.Context()) // it writes out the log
	o.Logger.Error("failed", "err", err)
	t.Log(log)
	if !errors.Is(err, reason) || !strings.Contains(err.Error(), cause) {
		t.Errorf("got %v, want %v with %q", err, reason, cause)
	}
}

// closedAddrs returns n addresses that refuse connections.
func closedAddrs(t *testing.T, n int) (addrs []string) {
	for range n {
		proxy := fixture.Proxy(t, fixture.Deaf(t))
		fixture.Must(t, proxy.Refuse(true))
		addrs = append(addrs, proxy.Addr())
	}
	return addrs
}

func silentAddrs(t *testing.T, n int) (addrs []string) {
	for range n {
		addrs = append(addrs, fixture.Deaf(t))
	}
	return addrs
}

func TestErrorsOfUnreachableServersAreShort(t *testing.T) {
	t.Parallel()
	for how, addrs := range map[string]func(*testing.T, int) []string{"closed": closedAddrs, "silent": silentAddrs} {
		for form, store := range map[string]setup.Store{
			"redis://%s":                    setup.Redis,
			"redis+sentinel://%s/mymaster":  setup.Redis,
			"redis+cluster://%s":            setup.Redis,
			"postgres://orders@%s/invoices": setup.Postgres,
			"etcd://%s":                     setup.Etcd,
			"zk://%s/locks":                 setup.ZooKeeper,
		} {
			scheme, _, _ := strings.Cut(form, ":")
			for _, n := range []int{1, 5} {
				t.Run(fmt.Sprint(scheme, "/", n, "/", how), func(t *testing.T) {
					t.Parallel()
					servers := addrs(t, n)
					urls := []string{fmt.Sprintf(form, strings.Join(servers, ","))}
					if scheme == "redis" {
						urls = strings.Fields("redis://" + strings.Join(servers, " redis://"))
					}
					var o redlock.Options
					if how == "closed" {
						o.NodeTimeout = patientTimeout
					}
					wantShort(t, store, urls, o, redlock.ErrNoQuorum, "")
				})
			}
		}
	}
}

func TestErrorsOfRedisServersAreShort(t *testing.T) {
	testaid.Long(t, "it starts sixty servers")
	t.Parallel()
	send := func(command string) func(*fixture.Redis, int) {
		return func(r *fixture.Redis, i int) { r.Text(i, strings.Fields(command)...) }
	}
	for name, test := range map[string]struct {
		spoil   func(r *fixture.Redis, i int)
		login   string
		options redlock.Options
		reason  error
		cause   string
	}{
		"held":           {reason: redlock.ErrHeld, cause: `held by "ann@web1:25717"`},
		"no password":    {spoil: send("CONFIG SET requirepass secret"), reason: redlock.ErrNotPermitted, cause: "NOAUTH"},
		"wrong password": {spoil: send("CONFIG SET requirepass secret"), login: ":wrong@", reason: redlock.ErrNotPermitted, cause: "WRONGPASS"},
		"no scripts":     {spoil: send("ACL SETUSER default -@scripting"), reason: redlock.ErrNotPermitted, cause: "permi"},
		"no INFO":        {spoil: send("ACL SETUSER default -info"), reason: redlock.ErrNotPermitted, cause: "--best-effort"},
		"no keys":        {spoil: send("ACL SETUSER default resetkeys ~cache:*"), reason: redlock.ErrNotPermitted, cause: "permi"},
		"no channels":    {spoil: send("ACL SETUSER default resetchannels"), reason: redlock.ErrNotPermitted, cause: "permi"},
		"no writes":      {spoil: send("ACL SETUSER default -@write"), reason: redlock.ErrNotPermitted, cause: "permi"},
		"replica":        {spoil: makeReplica, reason: redlock.ErrUnfit, cause: "replica"},
		"other max-ttl":  {options: redlock.Options{MaxTTL: time.Minute}, reason: redlock.ErrMismatch, cause: "max TTL"},
		"plain keys":     {options: redlock.Options{PlainKeys: true, MaxTTL: time.Minute}, reason: redlock.ErrMismatch, cause: "plain"},
		"TTL too long":   {options: redlock.Options{BestEffort: true, TTL: time.Hour}, reason: redlock.ErrMismatch, cause: "TTL is above"},
		"full":           {spoil: send("CONFIG SET maxmemory 1"), reason: redlock.ErrNoQuorum, cause: "OOM"},
		"no replicas":    {spoil: send("CONFIG SET min-replicas-to-write 1"), reason: redlock.ErrNoQuorum, cause: "NOREPLICAS"},
		"cannot save":    {spoil: failSnapshot, reason: redlock.ErrNoQuorum, cause: "MISCONF"},
	} {
		for _, n := range []int{1, 3} {
			t.Run(fmt.Sprint(name, "/", n), func(t *testing.T) {
				t.Parallel()
				redis := fixture.StartRedis(t, n)
				holder := open(t, redis.URLs(), redlock.Options{})
				if test.reason == redlock.ErrHeld {
					_, err := holder.Acquire(t.Context(), "invoice/42", &redlock.AcquireOptions{Owner: "ann@web1:25717"})
					fixture.Must(t, err)
				} else {
					fixture.Must(t, holder.Close(t.Context()))
				}
				urls := redis.URLs()
				for i := range urls {
					urls[i] = strings.Replace(urls[i], "://", "://"+test.login, 1)
					if test.spoil != nil {
						test.spoil(redis, i)
					}
				}
				wantShort(t, setup.Redis, urls, test.options, test.reason, test.cause)
			})
		}
	}
}

func makeReplica(r *fixture.Redis, i int) {
	host, port, _ := net.SplitHostPort(fixture.Deaf(r.T))
	r.Text(i, "REPLICAOF", host, port)
}

// failSnapshot makes a server refuse writes, because it cannot save its data.
func failSnapshot(r *fixture.Redis, i int) {
	config, err := r.Do(i, "CONFIG", "GET", "dir").AsStrMap()
	fixture.Must(r.T, err)
	fixture.Must(r.T, os.Mkdir(config["dir"]+"/dump.rdb", 0o700)) // no snapshot can be renamed to that
	r.Text(i, "CONFIG", "SET", "save", "3600 1")
	r.T.Cleanup(func() { r.Text(i, "CONFIG", "SET", "save", "") }) // otherwise it refuses to shut down
	r.Text(i, "BGSAVE")
	await.True(r.T, patience, "the save fails", func() bool {
		return strings.Contains(r.Text(i, "INFO", "persistence"), "rdb_last_bgsave_status:err")
	})
}

func TestErrorsOfSentinelsAreShort(t *testing.T) {
	t.Parallel()
	url := fixture.StartSentinel(t, redisserver.SentinelOptions{Password: "master", SentinelPassword: "sentinel"}).URLs[0]
	for _, test := range []struct {
		old, new string
		reason   error
		cause    string
	}{
		{":master@", ":wrong@", redlock.ErrNotPermitted, "WRONGPASS"},
		{"=sentinel", "=wrong", redlock.ErrNotPermitted, "WRONGPASS"},
		{"/" + redisserver.MasterName, "/other", redlock.ErrUnfit, "master"},
		{"", "", redlock.ErrQuarantined, "redlock init"},
	} {
		wantShort(t, setup.Redis, []string{strings.Replace(url, test.old, test.new, 1)}, redlock.Options{}, test.reason, test.cause)
	}
}

func TestErrorsOfPostgresAreShort(t *testing.T) {
	t.Parallel()
	url := fixture.StartPostgres(t).URLs[0]
	for _, test := range []struct {
		url    string
		reason error
		cause  string
	}{
		{url, redlock.ErrUnfit, "redlock init"},
		{url + "2", redlock.ErrUnfit, `"postgres2" does not exist`},
		{strings.Replace(url, "@", "2@", 1), redlock.ErrNotPermitted, "role"},
		{url + "?sslmode=require", redlock.ErrNoQuorum, "TLS"},
	} {
		wantShort(t, setup.Postgres, []string{test.url}, redlock.Options{}, test.reason, test.cause)
	}
}
