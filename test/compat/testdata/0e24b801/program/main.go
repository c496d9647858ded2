// Command program follows the manual of 0.11. It changes only by the upgrade steps in the changelog.
//
//	program NAMESPACE URL
//
// URL is that of a store, or those of Redis nodes with commas between them. REDLOCK_BEST_EFFORT=true
// selects best effort. The program prints "ok" and exits with 0, or panics with what went wrong.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"example.com/redlock"
	"example.com/redlock/etcd"
	"example.com/redlock/postgres"
	"example.com/redlock/zookeeper"
)

// store is where the locks are.
type store struct {
	scheme, url string
	options     redlock.Options
}

func main() {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	s := store{url: os.Args[2], options: redlock.Options{
		Namespace: os.Args[1], BestEffort: os.Getenv("REDLOCK_BEST_EFFORT") == "true",
		TTL: 30 * time.Second, NodeTimeout: 5 * time.Second, Logger: slog.New(slog.DiscardHandler),
	}}
	s.scheme, _, _ = strings.Cut(s.url, "://")
	if s.scheme == "postgres" || strings.HasPrefix(s.scheme, "redis") && !s.options.BestEffort {
		s.meetPause(ctx)
	}
	lk, other := s.open(ctx, s.options), s.open(ctx, s.options)
	get(lk.Init(ctx, &redlock.InitOptions{Force: true}))
	get(other.Init(ctx, nil))
	must(lk.Ping(ctx))

	excludeAndSkip(ctx, lk, other)
	readAndWrite(ctx, lk, other)
	transfer(ctx, lk, other)
	fillCache(ctx, lk, other)
	migrate(ctx, lk, other)
	limitImports(ctx, lk, other)
	lead(ctx, lk, other)
	s.loseLock(ctx, other)
	s.observe(ctx)
	s.useOwnClient(ctx, other)
	serveFenced(ctx, lk)
	if s.scheme != "zk" {
		queueJob(ctx, lk, other)
		runNightly(ctx, lk, other)
		reportFailedRun(ctx, lk, other)
		useSchedulers(ctx, lk)
	}
	if s.scheme == "redis" {
		s.writeFencedKeys(ctx, lk)
	}
	if s.scheme == "postgres" {
		s.writeFenced(ctx, lk)
		s.takePasswordFromSecret(ctx)
	}
	must(errors.Join(lk.Close(ctx), other.Close(ctx)))
	want(lk.Ping(ctx), redlock.ErrClosed)
	fmt.Println("ok")
}

func (s store) open(ctx context.Context, o redlock.Options) *redlock.Locker {
	switch s.scheme {
	case "postgres":
		return get(postgres.Open(ctx, s.url, &o))
	case "etcd":
		return get(etcd.Open(ctx, s.url, &o))
	case "zk":
		return get(zookeeper.Open(ctx, s.url, &o))
	case "redis":
		return get(redlock.Open(ctx, strings.Split(s.url, ","), &o))
	}
	return get(redlock.Open(ctx, []string{s.url}, &o))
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
