package goredis_test

import (
	"context"
	"fmt"
	"log"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"example.com/redlock"
	"example.com/redlock/contrib/goredis"
)

// Best effort needs no setup, and also works with miniredis in a test.
func ExampleNew() {
	server, err := miniredis.Run()
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	client := redis.NewClient(&redis.Options{Addr: server.Addr()})
	defer client.Close()

	locker, err := goredis.New(&redlock.Options{BestEffort: true}, client)
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	defer locker.Close(ctx)

	lease, err := locker.Acquire(ctx, "invoice/42", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx)
	fmt.Println("holds", lease.Name())
	// Output: holds invoice/42
}

// To use the checked mode behind Sentinel, pass the failover client's options.
func ExampleNewFailover() {
	options := &redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: []string{"h1:26379", "h2:26379", "h3:26379"}}

	locker, err := goredis.NewFailover(nil, options)
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(context.Background())
}
