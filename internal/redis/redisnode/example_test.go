package redisnode_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"log"

	"example.com/redlock/internal/hidden"
	"example.com/redlock/internal/redis/quorum"
	"example.com/redlock/internal/redis/redisnode"
)

// redlock.Open is enough for most programs. This one opens the nodes by itself,
// to give each its own TLS settings.
func Example() {
	var nodes []quorum.Node
	for _, host := range []string{"a.example", "b.example", "c.example"} {
		n, err := redisnode.Open("rediss://"+host+":6379", &redisnode.Options{
			TLS: &tls.Config{ServerName: "redis." + host}, // the name in its certificate
		})
		if err != nil {
			log.Fatal(err)
		}
		nodes = append(nodes, n)
	}
	backend, err := quorum.New(nodes, nil)
	if err != nil {
		log.Fatal(err)
	}
	lk, err := hidden.NewLocker(backend, nil)
	if err != nil {
		log.Fatal(err)
	}
	defer lk.Close(context.Background()) // closes the nodes, too

	for _, n := range lk.Nodes(context.Background()) {
		fmt.Println(n.Node, n.Standing)
	}
}

// Opening does not connect, so that a node may be down when a program starts.
func ExampleOpen() {
	n, err := redisnode.Open("redis://bob:secret@Example.com", nil)
	if err != nil {
		log.Fatal(err)
	}
	defer n.Close()
	fmt.Println(n.Name())
	// Output: example.com:6379/0
}
