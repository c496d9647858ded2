package zookeeper_test

import (
	"context"
	"log"

	"example.com/redlock/zookeeper"
)

// This lock is the one that kazoo calls client.Lock("/locks/report").
func ExampleOpen() {
	lk, err := zookeeper.Open(context.Background(), "zk://h1,h2,h3/locks?names=kazoo", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer lk.Close(context.Background())

	if status, err := lk.Inspect(context.Background(), "report"); err == nil && status.Foreign {
		log.Print("kazoo holds the lock as ", status.Owner)
	}
}
