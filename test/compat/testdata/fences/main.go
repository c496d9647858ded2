// Command fences uses redisgate and filegate's Store. The tests build it with today's packages and with those of the
// latest release, so it may use only what both have.
//
//	fences add NAME TOKEN SENDER  add ten to a counter on the Redis in REDLOCK_NODES, and print the reply
//	fences write NAME TOKEN DIR   enter the Store in DIR, as the holder of an exclusive lease
//	fences read NAME TOKEN DIR    the same, with a shared lease
//
// Two processes with the same SENDER share a receipt, so Redis takes the second write for a repeat of the first.
// The exit code is 3 for a stale token. Any other error causes a panic.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"

	"github.com/redis/go-redis/v9"

	"example.com/redlock/fence"
	"example.com/redlock/fence/filegate"
	"example.com/redlock/fence/redisgate"
)

func main() {
	ctx := context.Background()
	action, name, token := os.Args[1], os.Args[2], fence.Token(get(strconv.ParseUint(os.Args[3], 10, 64)))
	if action == "add" {
		c := conn{redis.NewClient(get(redis.ParseURL(os.Getenv("REDLOCK_NODES")))), os.Args[4]}
		w := get(get(redisgate.New(c, name)).Open(ctx, token))
		fmt.Println(get(w.Do(ctx, "INCRBY", "counter:{"+name+"}", "10")))
		return
	}
	leave := get(get(filegate.NewStore(os.Args[4])).Enter(ctx, name, fence.Claim{Token: token, Shared: action == "read"}))
	leave()
}

// conn puts sender in place of the random part of a receipt's key.
type conn struct {
	client *redis.Client
	sender string
}

var receipt = regexp.MustCompile(`^(redlock-gate:receipt:)[^:]+`)

func (c conn) Do(ctx context.Context, args ...string) (any, error) {
	all := make([]any, len(args))
	for i, arg := range args {
		all[i] = receipt.ReplaceAllString(arg, "${1}"+c.sender)
	}
	return c.client.Do(ctx, all...).Result()
}

func get[T any](v T, err error) T {
	if errors.Is(err, fence.ErrStale) {
		os.Exit(3)
	}
	if err != nil {
		panic(err)
	}
	return v
}
