package integration

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"example.com/redlock"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/test/internal/fault"
)

// releasedUser is the rule in SECURITY.md of the released version. Operators have it on their
// servers, so it must not be changed here.
const releasedUser = "ACL SETUSER redlock on >PASSWORD resetkeys ~redlock:* resetchannels &redlock:wake:* -@all " +
	"+eval +evalsha +script|load +info +time +exists +get +set +del +hset +hget +hmget +hgetall +hlen +hdel " +
	"+zadd +zcard +zcount +zrange +zrangebyscore +zrank +zrem +zrevrange +zscore +pttl +pexpire " +
	"+publish +subscribe +scan +getrange +hello +auth +ping +select +client|setname"

// The user takes a node over, locks, waits, lists, breaks and ends a quarantine. The server
// refuses nothing.
func TestReleasedUserHasRightsEnough(t *testing.T) {
	t.Parallel()
	rs, ctx := start(t, 1), t.Context()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	rs.Text(0, strings.Fields(releasedUser)...)
	runID := regexp.MustCompile(`run_id:(\w+)`).FindStringSubmatch(rs.Text(0, "INFO", "server"))[1]
	rs.Text(0, "SET", "redlock:node", runID+"|1|1|1|1|30000|0|c")
	must(rs.Do(0, "HSET", "redlock:tokens", "7", "4000000000000000").AsInt64())
	urls := []string{"redis://redlock:PASSWORD@" + rs.Servers[0].Addr()}
	o := &redlock.Options{Cluster: "c", NodeTimeout: nodeTimeout, Logger: quiet}
	lk := openBlank(t, urls, o)
	must(lk.Init(ctx, &redlock.InitOptions{Force: true}))

	for _, mode := range []redlock.Mode{redlock.Exclusive, redlock.Shared} {
		l := mustAcquire(t, lk, "x", &redlock.AcquireOptions{Mode: mode})
		must(nil, l.Extend(ctx))
		other, waited := openBlank(t, urls, o), make(chan error, 1)
		go func() {
			next, err := other.Acquire(ctx, "x", nil)
			if err == nil {
				err = next.Release(ctx)
			}
			waited <- err
		}()
		await.True(t, patience, "the other client waits", func() bool {
			s, _ := lk.Inspect(ctx, "x")
			return s.Waiting == 1
		})
		must(lk.List(ctx, ""))
		release(t, l)
		must(nil, <-waited)
	}
	lockMany(t, lk)
	rs.occupy("y", "a", 2*time.Second, 0) // the change waits for it
	must(nil, lk.Break(ctx, "y", nil))
	o.MaxTTL = 20 * time.Second
	must(redlock.Reconfigure(ctx, urls, o, nil))
	lk = openBlank(t, urls, o)
	must(lk.Init(ctx, &redlock.InitOptions{Force: true}))
	warmUp(t, lk)
	if refused, err := rs.Do(0, "ACL", "LOG").ToArray(); err != nil || len(refused) > 0 {
		t.Errorf("refused: %v, %v", refused, err)
	}
}

// lockMany takes and releases so many names at once that their operations share writes.
func lockMany(t *testing.T, lk *redlock.Locker) {
	t.Helper()
	var wg sync.WaitGroup
	for i := range 200 {
		wg.Go(func() {
			err := lk.Do(t.Context(), fmt.Sprint("many/", i), nil, func(ctx context.Context, l *redlock.Lease) error { return l.Extend(ctx) })
			if err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

// An operator's tool may put the released rule back at any time. No caller fails because of that.
func TestRightsToMergeAreTakenAway(t *testing.T) {
	t.Parallel()
	rs := start(t, 1)
	rs.Text(0, strings.Fields(releasedUser+" +mget +zmscore")...)
	lk := openAsIs(t, []string{"redis://redlock:PASSWORD@" + rs.Servers[0].Addr()}, &redlock.Options{NodeTimeout: nodeTimeout, Logger: quiet})
	await.True(t, patience, "frames are merged", func() bool {
		lockMany(t, lk)
		return strings.Contains(rs.Text(0, "INFO", "commandstats"), "cmdstat_zmscore:")
	})
	rs.Text(0, strings.Fields(releasedUser)...)
	lockMany(t, lk)
}

// The server keeps its process, its guard and its connections. Only master_replid tells.
func TestReplicaForAMoment(t *testing.T) {
	t.Parallel()
	rs := start(t, 2)
	lk := open(t, rs.URLs()[:1], longLeases)
	warmUp(t, lk)
	rs.Freeze(1) // it sends no data, so the guard stays
	defer rs.Thaw(1)
	connection := onlyConnection(rs)
	rs.Inject(fault.Demote(rs.Servers[1].Addr()), 0)
	rs.Inject(fault.Promote, 0)

	ctx, cancel := context.WithTimeout(t.Context(), answerTime)
	defer cancel()
	_, err := lk.TryAcquire(ctx, "x", nil)
	wantErrors(t, err, []error{redlock.ErrQuarantined})
	if now := connected(rs); !slices.Contains(now, connection) {
		t.Errorf("the connection %s did not live through it: %v", connection, now)
	}
	rs.awaitNoLeases(0)
}

// connected returns the ids of the first node's connections, without those of the test.
func connected(rs *redisServers) (ids []string) {
	for line := range strings.Lines(strings.TrimPrefix(rs.Text(0, "CLIENT", "LIST"), "txt:")) {
		if strings.Contains(line, " resp=2") {
			ids = append(ids, strings.Fields(line)[0])
		}
	}
	return ids
}

// onlyConnection waits until the library has closed all connections but one, and returns that one's id.
func onlyConnection(rs *redisServers) string {
	rs.T.Helper()
	var ids []string
	await.True(rs.T, patience, "the client has one connection", func() bool {
		ids = connected(rs)
		return len(ids) == 1
	})
	return ids[0]
}
