package redisgate_test

import (
	"context"
	"errors"
	"log"

	"example.com/redlock"
	"example.com/redlock/fence"
	"example.com/redlock/fence/redisgate"
)

var (
	server redisgate.Conn
	locker *redlock.Locker // from redlock.Open
)

// This example sells three apples. The holder opens the gate with its token before the first read, and
// then sends every command through the gate.
func Example() {
	ctx := context.Background()
	gate, err := redisgate.New(server, "fruit")
	if err != nil {
		log.Fatal(err)
	}
	lease, err := locker.Acquire(ctx, "fruit", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Release(ctx) // a write that the gate has accepted is valid even if the lease was lost

	if err := sell(ctx, gate, lease.Token()); errors.Is(err, fence.ErrStale) {
		log.Print("nothing was sold, because a newer holder has opened the gate")
	} else if err != nil {
		log.Print(err)
	}
}

func sell(ctx context.Context, gate *redisgate.Gate, token fence.Token) error {
	w, err := gate.Open(ctx, token)
	if err != nil {
		return err
	}
	left, err := w.Do(ctx, "HGET", "stock:{fruit}", "apples")
	if err != nil {
		return err
	}
	log.Println("apples in stock:", left)
	_, err = w.Do(ctx, "HINCRBY", "stock:{fruit}", "apples", "-3")
	return err
}
