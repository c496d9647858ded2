package stores

import (
	"context"
	"time"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/test/internal/setup"
)

// Servers are the running servers of one store.
type Servers struct {
	URLs []string
	// Nodes are the servers that can be frozen. ZooKeeper has none.
	Nodes []*setup.Node
	Stop  func() error
}

// Start starts n empty servers. Those of Redis write nothing to disk, and the others sync their logs.
// If policy is not empty, Redis gets it as its maxmemory-policy, and a memory limit.
func Start(ctx context.Context, kind string, n int, policy string) (*Servers, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if kind != Redis {
		return startDurable(ctx, kind, n)
	}
	var o redisserver.Options
	if policy != "" {
		o.Args = []string{"--maxmemory", "1gb", "--maxmemory-policy", policy}
	}
	return started(setup.StartRedis(ctx, n, o))
}

func started(s *setup.Setup, err error) (*Servers, error) {
	if err != nil {
		return nil, err
	}
	return &Servers{URLs: s.URLs, Nodes: s.Nodes, Stop: s.Stop}, nil
}
