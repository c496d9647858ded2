// Package stores tells the kinds of store apart, and starts their servers as the benchmark needs them.
package stores

import "strings"

// The kinds of store.
const (
	Redis     = "redis"
	Postgres  = "postgres"
	Etcd      = "etcd"
	ZooKeeper = "zookeeper"
)

// Kinds lists them all.
var Kinds = []string{Redis, Postgres, Etcd, ZooKeeper}

// Of returns the kind of store that a URL names.
func Of(url string) string {
	switch scheme, _, _ := strings.Cut(url, "://"); scheme {
	case "postgres", "postgresql":
		return Postgres
	case "etcd", "etcds":
		return Etcd
	case "zk", "zks":
		return ZooKeeper
	}
	return Redis
}

// IsRedisCluster reports whether a URL names a Redis Cluster.
func IsRedisCluster(url string) bool { return strings.HasPrefix(url, "redis+cluster://") }

// Addrs returns the host:port of each member in a URL.
func Addrs(url string) []string {
	_, hosts, _ := strings.Cut(url, "://")
	if end := strings.IndexAny(hosts, "/?"); end >= 0 {
		hosts = hosts[:end]
	}
	return strings.Split(hosts[strings.LastIndex(hosts, "@")+1:], ",")
}
