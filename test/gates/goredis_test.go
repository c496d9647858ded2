//go:build linux

package gates

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"example.com/redlock/fence"
	"example.com/redlock/internal/testkit/await"
	"example.com/redlock/internal/testkit/faultproxy"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/fixture"
)

// goRedis is the adapter in the comment of redisgate.Conn.
type goRedis struct{ client goredis.UniversalClient }

func (c goRedis) Do(ctx context.Context, args ...string) (any, error) {
	all := make([]any, len(args))
	for i, arg := range args {
		all[i] = arg
	}
	return c.client.Do(ctx, all...).Result()
}

// lostReply runs write, and drops its connection once ran is true and meanwhile has returned. The client never sees the reply.
func lostReply(t *testing.T, proxy *faultproxy.Proxy, write func() (any, error), ran func() bool, meanwhile func()) (reply any, err error) {
	t.Helper()
	proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
	var writing sync.WaitGroup
	writing.Go(func() { reply, err = write() })
	await.True(t, time.Minute, "Redis runs the write", ran)
	meanwhile()
	proxy.Cut()
	proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
	writing.Wait()
	return reply, err
}

func TestGoRedisSellsOnceAfterALostReply(t *testing.T) {
	t.Parallel()
	ctx, server := bounded(t), fixture.StartRedis(t, 1)
	direct := conn{server.Client(0)}
	nextHolder := func(tag string) { redisWriter(t, redisGate(t, direct, tag), 34) }
	expiry := func(tag string) {
		for _, key := range receipts(t, direct, tag) {
			server.Do(0, "DEL", key)
		}
	}
	for tag, c := range map[string]struct {
		meanwhile func(tag string)
		answered  bool
	}{
		"alone":                   {func(string) {}, true},
		"next holder":             {nextHolder, true},
		"next holder of 0.10":     {func(tag string) { server.Do(0, "HSET", "redlock-gate:{"+tag+"}", "exclusive", "34") }, true},
		"expired":                 {expiry, false},
		"expired and next holder": {func(tag string) { expiry(tag); nextHolder(tag) }, false},
	} {
		key, proxy := "apples:{"+tag+"}", fixture.Proxy(t, server.Servers[0].Addr())
		server.Do(0, "SET", key, "10")
		client := goredis.NewClient(&goredis.Options{Addr: proxy.Addr(), ReadTimeout: time.Minute})
		defer client.Close()
		w := redisWriter(t, redisGate(t, goRedis{client}, tag), 33)
		reply, err := lostReply(t, proxy, func() (any, error) { return w.Do(ctx, "DECRBY", key, "3") },
			func() bool { return server.Text(0, "GET", key) == "7" }, func() { c.meanwhile(tag) })
		if left := server.Text(0, "GET", key); left != "7" || errors.Is(err, fence.ErrStale) || (err == nil) != c.answered || c.answered && reply != int64(7) {
			t.Errorf("%s: %s apples are left, and Do returned %v, %v; want 7, and the reply: %v", tag, left, reply, err, c.answered)
		}
	}
}

func TestGoRedisWritesOnceOnACluster(t *testing.T) {
	t.Parallel()
	ctx, cluster := bounded(t), fixture.StartCluster(t, redisserver.ClusterOptions{Shards: 2, NodeTimeout: time.Minute}).Cluster
	proxies := make(map[string]*faultproxy.Proxy)
	for _, s := range cluster.Servers() {
		proxies[s.Addr()] = fixture.Proxy(t, s.Addr())
	}
	client := goredis.NewClusterClient(&goredis.ClusterOptions{
		Addrs: []string{cluster.Servers()[0].Addr()}, ReadTimeout: time.Minute,
		Dialer: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, proxies[addr].Addr())
		},
	})
	defer client.Close()
	const key = "sold:{fruit}"
	slot := int(client.ClusterKeySlot(ctx, key).Val())
	master := func() *redisserver.Server {
		s, err := cluster.Master(ctx, slot)
		fixture.Must(t, err)
		return s
	}
	move := func(moved func(key string)) {
		fixture.Must(t, cluster.MoveSlot(ctx, slot, cluster.Servers()[1-slices.Index(cluster.Servers(), master())], moved))
	}
	sold := func() string {
		n, err := master().Do(ctx, "GET", key)
		fixture.Must(t, err)
		return fmt.Sprint(n)
	}
	w := redisWriter(t, redisGate(t, goRedis{client}, "fruit"), 33)
	sell := func() (any, error) { return w.Do(ctx, "INCR", key) }

	for i, meanwhile := range []func(){func() {}, func() { move(func(string) {}) }} { // the second repeat gets MOVED
		want := fmt.Sprint(i + 1)
		reply, err := lostReply(t, proxies[master().Addr()], sell, func() bool { return sold() == want }, meanwhile)
		if fmt.Sprint(reply) != want || err != nil || sold() != want {
			t.Fatalf("a lost reply: Do returned %v, %v, and %s are sold; want %s", reply, err, sold(), want)
		}
	}

	// While the keys are on two members, Redis answers TRYAGAIN. Once all have moved, it answers ASK.
	var results []string
	move(func(string) {
		reply, err := sell()
		if err != nil {
			reply, _, _ = strings.Cut(errors.Unwrap(err).Error(), " ")
		}
		results = append(results, fmt.Sprint(reply))
	})
	if want := []string{"TRYAGAIN", "TRYAGAIN", "3"}; !slices.Equal(results, want) || sold() != "3" {
		t.Errorf("after each moved key, Do returned %q, and %s are sold; want %q", results, sold(), want)
	}
}

func TestRedisTakesAsManyArgumentsAsDocumented(t *testing.T) {
	t.Parallel()
	const most = 7900
	n, err := redisWriter(t, redisGate(t, redis(t), "x"), 5).Do(bounded(t), "RPUSH", "{x}", make([]string, most)...)
	if n != int64(most) || err != nil {
		t.Errorf("got %v and error %v, want %d", n, err, most)
	}
}
