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
	var html string
	cached := func(ctx context.Context) (found bool, err error) {
		html, found, err = cache.Get(ctx, path)
		return found, err
	}
	fill := func(ctx context.Context, l *redlock.Lease) (err error) {
		if html, err = render(ctx, path); err != nil {
			return err
		}
		return cache.Set(ctx, path, html)
	}
	_, err := once.Do(ctx, lk, "page"+path, nil, cached, fill)
	return html, err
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
