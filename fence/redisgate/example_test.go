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
	server redisgate.Conn  // with go-redis, its Do calls client.Do(ctx, args...).Result() with the arguments as []any
	locker *redlock.Locker // from redlock.Open
)

// This example sells three apples. The holder opens the gate with its token before the first read, and
// then sends every command through the gate.
func Example() {
	gate, err := redisgate.New(server, "fruit")
	if err != nil {
		log.Fatal(err)
	}
	err = locker.Do(context.Background(), "fruit", nil, func(ctx context.Context, l *redlock.Lease) error {
		w, err := gate.Open(ctx, l.Token())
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
	})
	if errors.Is(err, fence.ErrStale) {
		log.Print("nothing was sold, because a newer holder has opened the gate")
	} else if err != nil {
		log.Fatal(err)
	}
}
