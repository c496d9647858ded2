package memnode_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"example.com/redlock"
	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/memnode"
	"example.com/redlock/internal/redis/quorum"
)

// A test takes a lock on three nodes, one of which then restarts and has lost
// its data. The lock is still held, because the other two remember it.
func Example() {
	ctx := context.Background()
	a, b, c := memnode.New("a"), memnode.New("b"), memnode.New("c")
	backend, err := quorum.New([]quorum.Node{a, b, c}, nil)
	if err != nil {
		log.Fatal(err)
	}
	lk, err := hidden.NewLocker(backend, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer lk.Close(ctx)
	if _, err := lk.Init(ctx, &redlock.InitOptions{Force: true}); err != nil { // the nodes are new
		log.Fatal(err)
	}

	lease, err := lk.Acquire(ctx, "invoice/42", nil)
	if err != nil {
		log.Fatal(err)
	}
	a.Restart(false)
	_, err = lk.TryAcquire(ctx, "invoice/42", nil)
	fmt.Println("still held:", errors.Is(err, redlock.ErrHeld))
	fmt.Println("released:", lease.Release(ctx) == nil)
	// Output:
	// still held: true
	// released: true
}

// One process is cut off from a node that another still reaches.
func ExampleClient_On() {
	ctx := context.Background()
	node := memnode.New("a")
	cutOff := node.Client().On(memnode.Any, func(r memnode.Request) { r.Fail(memnode.ErrDown, false) })
	for _, client := range []*memnode.Client{node.Client(), cutOff} {
		backend, err := quorum.New([]quorum.Node{client}, nil)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("cut off:", errors.Is(backend.Nodes(ctx)[0].Err, memnode.ErrDown))
		_ = backend.Close(ctx)
	}
	// Output:
	// cut off: false
	// cut off: true
}
