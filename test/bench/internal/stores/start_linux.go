package stores

import (
	"context"
	"time"

	"example.com/redlock/testkit/etcdserver"
	"example.com/redlock/testkit/pgserver"
	"example.com/redlock/testkit/zkserver"
)

// Start starts empty servers of Postgres, Etcd or ZooKeeper. Unlike those of tests, they sync their logs to disk.
func Start(ctx context.Context, kind string, members int) (*Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	switch kind {
	case Etcd:
		return started(etcdserver.Start(ctx, members, "--unsafe-no-fsync=false"))
	case ZooKeeper:
		return started(zkserver.Config{FullSpeed: true, Settings: []string{"forceSync=yes"}}.Start(ctx, members))
	}
	s, err := pgserver.Start(ctx, "--fsync=on", "--max_connections=200")
	if err != nil {
		return nil, err
	}
	return &Cluster{s.URL("postgres"), s.Stop}, nil
}

type ensemble interface {
	URL() string
	Stop() error
}

func started(e ensemble, err error) (*Cluster, error) {
	if err != nil {
		return nil, err
	}
	return &Cluster{e.URL(), e.Stop}, nil
}
