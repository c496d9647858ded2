package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/fence/filegate"
	"example.com/redlock/fence/httpgate"
	"example.com/redlock/fence/redisgate"
)

// twoTokens returns the tokens of two successive holders of a lock.
func twoTokens(ctx context.Context, lk *redlock.Locker, name string) (late, current fence.Token) {
	next := func() fence.Token {
		lease := get(lk.Acquire(ctx, name, nil))
		must(lease.Release(ctx))
		return lease.Token()
	}
	return next(), next()
}

// serveFenced has an HTTP service refuse a late request, although the service has restarted in between.
func serveFenced(ctx context.Context, lk *redlock.Locker) {
	dir := get(os.MkdirTemp("", "gates"))
	defer os.RemoveAll(dir)
	request := func(token fence.Token) error {
		gate := get(httpgate.New(func(*http.Request) string { return "orders" }, &httpgate.Options{Store: get(filegate.NewStore(dir))}))
		server := httptest.NewServer(gate.Handler(http.NotFoundHandler()))
		defer server.Close()
		response := get(httpgate.Open(server.Client(), "orders", token).Get(server.URL))
		defer response.Body.Close()
		return httpgate.Refused(response)
	}
	late, current := twoTokens(ctx, lk, "orders")
	must(request(current))
	want(request(late), fence.ErrStale)
}

// repeating sends every command twice, as go-redis does after a network error.
type repeating struct{ client *redis.Client }

func (c repeating) Do(ctx context.Context, args ...string) (any, error) {
	all := make([]any, len(args))
	for i, arg := range args {
		all[i] = arg
	}
	c.client.Do(ctx, all...)
	return c.client.Do(ctx, all...).Result()
}

// writeFencedKeys adds apples through redisgate, and then tries a late write.
func (s store) writeFencedKeys(ctx context.Context, lk *redlock.Locker) {
	first, _, _ := strings.Cut(s.url, ",")
	client := redis.NewClient(get(redis.ParseURL(first)))
	defer client.Close()
	gate := get(redisgate.New(repeating{client}, "fruit"))
	late, current := twoTokens(ctx, lk, "fruit")
	lateWriter, writer := get(gate.Open(ctx, late)), get(gate.Open(ctx, current))
	get(writer.Do(ctx, "HINCRBY", "stock:{fruit}", "apples", "3"))
	_, err := lateWriter.Do(ctx, "HINCRBY", "stock:{fruit}", "apples", "3")
	want(err, fence.ErrStale)
	apples := get(writer.Do(ctx, "HGET", "stock:{fruit}", "apples"))
	check(apples == "3", "there are %v apples after one delivery of three", apples)
}
