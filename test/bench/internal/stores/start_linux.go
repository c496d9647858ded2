package stores

import (
	"context"

	"example.com/redlock/internal/testkit/zkserver"
	"example.com/redlock/test/internal/setup"
)

// startDurable starts servers of Postgres, Etcd or ZooKeeper.
func startDurable(ctx context.Context, kind string, members int) (*Servers, error) {
	switch kind {
	case Postgres:
		return started(setup.StartPostgres(ctx, "--fsync=on", "--max_connections=200"))
	case Etcd:
		return started(setup.StartEtcd(ctx, members))
	}
	// The ZooKeeper of package setup is tuned to start quickly, and would be measured too slow.
	ensemble, err := zkserver.Config{FullSpeed: true, Settings: []string{"forceSync=yes"}}.Start(ctx, members)
	if err != nil {
		return nil, err
	}
	return &Servers{URLs: []string{ensemble.URL()}, Stop: ensemble.Stop}, nil
}
