package etcd_test

import (
	"context"
	"log"

	"example.com/redlock/etcd"
)

func ExampleOpen() {
	ctx := context.Background()
	locker, err := etcd.Open(ctx, "etcd://h1:2379,h2:2379,h3:2379", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer locker.Close(ctx)

	// `etcdctl lock redlock/invoice/42` waits in the same queue.
	lease, err := locker.Acquire(ctx, "invoice/42", nil)
	if err != nil {
		log.Print(err)
		return
	}
	defer lease.Release(ctx)
	log.Print("token ", lease.Token())
}
