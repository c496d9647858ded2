//go:build linux

package gates

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"example.com/redlock/fence"
	"example.com/redlock/fence/redisgate"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/testkit/await"
	"example.com/redlock/testkit/faultproxy"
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

// The connection drops after Redis has run the sale. With its default retries, go-redis sells again.
func TestExampleForGoRedisSellsOnce(t *testing.T) {
	t.Parallel()
	example, err := os.ReadFile("../../fence/redisgate/example_test.go")
	fixture.Must(t, err)
	if want := "redis.Options{Addr: addr, MaxRetries: -1}"; !strings.Contains(string(example), want) {
		t.Errorf("the example does not show %s", want)
	}
	for retries, want := range map[int]string{-1: "7", 0: "4"} {
		ctx, server := bounded(t), fixture.StartRedis(t, 1)
		server.Do(0, "SET", "apples:{fruit}", "10")
		proxy := fixture.Proxy(t, server.Servers[0].Addr())
		client := goredis.NewClient(&goredis.Options{Addr: proxy.Addr(), MaxRetries: retries, ReadTimeout: time.Minute})
		defer client.Close()
		gate, err := redisgate.New(goRedis{client}, "fruit")
		fixture.Must(t, err)
		w, sold := redisWriter(t, gate, 33), make(chan error, 1)
		proxy.SetMode(faultproxy.ToClient, faultproxy.Hold)
		go func() {
			_, err := w.Do(ctx, "DECRBY", "apples:{fruit}", "3")
			sold <- err
		}()
		await.True(t, time.Minute, "Redis runs the sale", func() bool { return server.Text(0, "GET", "apples:{fruit}") == "7" })
		proxy.Cut()
		proxy.SetMode(faultproxy.ToClient, faultproxy.Pass)
		err = <-sold
		if left := server.Text(0, "GET", "apples:{fruit}"); left != want || errors.Is(err, fence.ErrStale) || (err == nil) != (retries == 0) {
			t.Errorf("MaxRetries %d: got %s apples and error %v, want %s, and an error only without retries", retries, left, err, want)
		}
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
