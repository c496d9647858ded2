// Command readers shows two readers that hold a lock together, and a writer that waits for both.
package main

import (
	"context"
	"fmt"
	"log"
	"sync"
	"time"

	"example.com/redlock"
	"example.com/redlock/locktest"
)

func main() {
	ctx := context.Background()
	lk := locktest.InMemory() // a service calls redlock.Open
	defer lk.Close(ctx)

	began, finish := make(chan struct{}), make(chan struct{})
	search := func(context.Context, *redlock.Lease) error {
		fmt.Println("a search begins")
		began <- struct{}{}
		<-finish
		fmt.Println("a search ends")
		return nil
	}
	rebuild := func(context.Context, *redlock.Lease) error {
		fmt.Println("the index is rebuilt")
		return nil
	}
	read := func() error { return lk.Do(ctx, "index", &redlock.AcquireOptions{Mode: redlock.Shared}, search) }
	write := func() error { return lk.Do(ctx, "index", nil, rebuild) }

	var readers sync.WaitGroup
	for range 2 {
		readers.Go(func() {
			if err := read(); err != nil {
				log.Fatal(err)
			}
		})
		<-began
	}
	time.AfterFunc(100*time.Millisecond, func() { close(finish) })
	if err := write(); err != nil {
		log.Fatal(err)
	}
	readers.Wait()
}
