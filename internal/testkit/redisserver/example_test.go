package redisserver_test

import (
	"context"
	"fmt"

	"example.com/redlock/internal/testkit/redisserver"
)

func Example() {
	ctx := context.Background()
	s, err := redisserver.Start(ctx, redisserver.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer s.Stop()

	_ = s.Kill()
	fmt.Println("alive after a power cut:", s.Alive())
	_ = s.Restart(ctx)
	fmt.Println("alive after a restart:", s.Alive())
	// Output:
	// alive after a power cut: false
	// alive after a restart: true
}
