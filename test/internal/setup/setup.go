// Package setup starts the real servers of each store and kind of Redis, and gives them one shape.
//
// It imports no client of any store, so a suite links only the clients that it uses.
//
// In each Start function the context bounds the start only. The caller calls Stop.
package setup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"example.com/redlock/internal/testkit/clockshim"
	"example.com/redlock/internal/testkit/etcdserver"
	"example.com/redlock/internal/testkit/netns"
	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testkit/zkserver"
)

// Store is a kind of server.
type Store string

// The stores.
const (
	Redis     Store = "redis"
	Postgres  Store = "postgres"
	Etcd      Store = "etcd"
	ZooKeeper Store = "zookeeper"
)

// Setup is the running servers of one store.
type Setup struct {
	Store Store
	URLs  []string
	// Nodes are all servers, replicas and sentinels included.
	Nodes []*Node

	// One of these at most is set, for the faults that only such a set-up has.
	Sentinel *redisserver.Sentinel
	Cluster  *redisserver.Cluster
	Etcd     *etcdserver.Cluster
	Ensemble *zkserver.Cluster

	// Network is set if the servers have hosts of their own. This process then reaches them from Operator.
	Network  *netns.Network
	Operator *netns.Host

	stops []func() error
}

// Server is what testkit can do with a server of any store.
type Server interface {
	Addr() string
	Kill() error
	Freeze() error
	Thaw() error
	Restart(ctx context.Context) error
	Log() ([]byte, error)
}

// Node is one server.
type Node struct {
	// Name is its name as an actor of a history, such as "node 1".
	Name string
	Server
	// Redis is the same server, if it is a Redis or a sentinel.
	Redis *redisserver.Server
	// Clock is its wall clock. It is nil if the server uses the clock of the machine.
	Clock *clockshim.Clock
}

// Stop ends all servers, and removes their files.
func (s *Setup) Stop() (err error) {
	for _, stop := range slices.Backward(s.stops) {
		err = errors.Join(err, stop())
	}
	return err
}

// NodeOf returns the node of a server that Sentinel or Cluster has named.
func (s *Setup) NodeOf(server *redisserver.Server) *Node {
	return s.Nodes[slices.IndexFunc(s.Nodes, func(n *Node) bool { return n.Redis == server })]
}

// add adds servers as the nodes "role 1", "role 2" and so on.
func add[S Server](s *Setup, role string, servers ...S) {
	for i, server := range servers {
		redis, _ := Server(server).(*redisserver.Server)
		s.Nodes = append(s.Nodes, &Node{Name: fmt.Sprintf("%s %d", role, i+1), Server: server, Redis: redis})
	}
}

// StartRedis starts n independent servers.
func StartRedis(ctx context.Context, n int, o redisserver.Options) (*Setup, error) {
	s := &Setup{Store: Redis}
	for range n {
		if err := s.addRedis(ctx, o); err != nil {
			return nil, errors.Join(err, s.Stop())
		}
	}
	return s, nil
}

// StartRedisWithClocks starts n independent servers, each with a clock of its own. It needs a C compiler.
func StartRedisWithClocks(ctx context.Context, n int, o redisserver.Options) (*Setup, error) {
	dir, err := os.MkdirTemp("", "redlock-clocks-")
	if err != nil {
		return nil, err
	}
	s := &Setup{Store: Redis, stops: []func() error{func() error { return os.RemoveAll(dir) }}}
	for range n {
		o.Clock, err = clockshim.New(dir)
		if err == nil {
			err = s.addRedis(ctx, o)
		}
		if err != nil {
			return nil, errors.Join(err, s.Stop())
		}
	}
	return s, nil
}

func (s *Setup) addRedis(ctx context.Context, o redisserver.Options) error {
	server, err := redisserver.Start(ctx, o)
	if err != nil {
		return err
	}
	clock, _ := o.Clock.(*clockshim.Clock)
	s.stops = append(s.stops, server.Stop)
	s.URLs = append(s.URLs, server.URL())
	s.Nodes = append(s.Nodes, &Node{Name: fmt.Sprint("node ", len(s.Nodes)+1), Server: server, Redis: server, Clock: clock})
	return nil
}

// StartSentinel starts a master, which is the first node, its replicas and their sentinels.
func StartSentinel(ctx context.Context, o redisserver.SentinelOptions) (*Setup, error) {
	group, err := redisserver.StartSentinel(ctx, o)
	if err != nil {
		return nil, err
	}
	s := &Setup{Store: Redis, URLs: []string{group.URL()}, Sentinel: group, stops: []func() error{group.Stop}}
	add(s, "server", group.Servers()...)
	add(s, "sentinel", group.Sentinels()...)
	return s, nil
}

// StartCluster starts a Redis Cluster. The masters are the first nodes.
func StartCluster(ctx context.Context, o redisserver.ClusterOptions) (*Setup, error) {
	cluster, err := redisserver.StartCluster(ctx, o)
	if err != nil {
		return nil, err
	}
	s := &Setup{Store: Redis, URLs: []string{cluster.URL()}, Cluster: cluster, stops: []func() error{cluster.Stop}}
	add(s, "server", cluster.Servers()...)
	return s, nil
}

// StartEtcd starts a cluster.
func StartEtcd(ctx context.Context, members int) (*Setup, error) {
	// Without fsync etcd keeps its write-ahead log in a buffer, which a killed member loses. Its
	// elections are logged at the level info.
	cluster, err := etcdserver.Start(ctx, members, "--unsafe-no-fsync=false", "--log-level=info")
	if err != nil {
		return nil, err
	}
	s := &Setup{Store: Etcd, URLs: []string{cluster.URL()}, Etcd: cluster, stops: []func() error{cluster.Stop}}
	add(s, "member", cluster.Members...)
	return s, nil
}

// StartZooKeeper starts an ensemble.
func StartZooKeeper(ctx context.Context, members int) (*Setup, error) {
	ensemble, err := zkserver.Start(ctx, members)
	if err != nil {
		return nil, err
	}
	s := &Setup{Store: ZooKeeper, URLs: []string{ensemble.URL()}, Ensemble: ensemble, stops: []func() error{ensemble.Stop}}
	add(s, "member", ensemble.Members...)
	return s, nil
}
