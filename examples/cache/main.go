// Command cache renders a missing page once, although many requests ask for it at the same time.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
	"example.com/redlock/once"
)

func main() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	var cache pageCache
	var requests sync.WaitGroup
	for range 3 {
		requests.Go(func() {
			html, err := page(ctx, lk, &cache, "/prices")
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println("serving", html)
		})
	}
	requests.Wait()
}

func page(ctx context.Context, lk *redlock.Locker, cache *pageCache, path string) (string, error) {
	look := func(ctx context.Context) (string, bool, error) { return cache.Get(ctx, path) }
	load := func(ctx context.Context, l *redlock.Lease) (string, error) {
		html, err := render(ctx, path)
		if err != nil {
			return "", err
		}
		return html, cache.Set(ctx, path, html)
	}
	return once.Get(ctx, lk, "page"+path, nil, look, load)
}

func render(ctx context.Context, path string) (string, error) {
	fmt.Println("rendering", path)
	select {
	case <-time.After(100 * time.Millisecond):
		return "<h1>" + path + "</h1>", nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// pageCache stands for a cache that all processes share, such as Redis.
type pageCache struct{ pages sync.Map }

func (c *pageCache) Get(_ context.Context, path string) (html string, found bool, err error) {
	value, _ := c.pages.Load(path)
	html, found = value.(string)
	return html, found, nil
}

func (c *pageCache) Set(_ context.Context, path, html string) error {
	c.pages.Store(path, html)
	return nil
}
