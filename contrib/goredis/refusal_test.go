package goredis

import (
	"context"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/redlock"
)

// noDial is the dialer of clients that are refused before any I/O.
func noDial(t *testing.T) dialer {
	return func(context.Context, string, string) (net.Conn, error) {
		t.Error("a connection was asked for")
		return nil, net.ErrClosed
	}
}

func onConnect(context.Context, *redis.Conn) error { return nil }

func wantRefusal(t *testing.T, err error, says string) {
	t.Helper()
	wantErr(t, err, redlock.ErrBadOption)
	if !strings.Contains(err.Error(), says) || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %q, want %q and no password", err, says)
	}
}

// hosts is never dialled. It is an IP address because go-redis resolves a host name when a client is created.
var hosts = []string{"127.0.0.1:1"}

func TestClientsThatCannotLockAreRefused(t *testing.T) {
	t.Parallel()
	server := func(o redis.Options) redis.UniversalClient {
		o.Dialer = noDial(t)
		return own(t, redis.NewClient(&o))
	}
	cluster := func(o redis.ClusterOptions) redis.UniversalClient {
		o.Dialer = noDial(t)
		return own(t, redis.NewClusterClient(&o))
	}
	sentinels := &redis.FailoverOptions{MasterName: "m", SentinelAddrs: hosts, Dialer: noDial(t)}
	plain := server(redis.Options{Addr: hosts[0]})
	newClient := func(o *redis.Options) *redis.Client { return redis.NewClient(o) }
	for says, clients := range map[string][]redis.UniversalClient{
		"no server":             {},
		"client 1: it is nil":   {nil},
		"client 2: it is nil":   {plain, (*redis.Client)(nil)},
		"it is nil":             {(*redis.ClusterClient)(nil)},
		"given twice":           {plain, plain},
		"a Ring":                {own(t, redis.NewRing(&redis.RingOptions{Dialer: noDial(t)}))},
		"not a Redis Cluster":   {own(t, redis.NewFailoverClusterClient(sentinels))},
		"counts as three nodes": {plain, cluster(redis.ClusterOptions{Addrs: hosts})},
		"no address":            {cluster(redis.ClusterOptions{})},
		"NewClient may":         {cluster(redis.ClusterOptions{Addrs: hosts, NewClient: newClient})},
		"OnConnect":             {cluster(redis.ClusterOptions{Addrs: hosts, OnConnect: onConnect})},
		"OnConnect may":         {server(redis.Options{Addr: hosts[0], OnConnect: onConnect})},
		"has no password":       {server(redis.Options{Addr: hosts[0], Username: "app"})},
		"the form host:port":    {server(redis.Options{Addr: "redis://:secret@127.0.0.1:1"})},
		"question mark":         {server(redis.Options{Addr: "/a?db=1"})},
		"database":              {server(redis.Options{Addr: hosts[0], DB: -1})},
	} {
		_, err := New(nil, clients...)
		wantRefusal(t, err, says)
	}
	_, err := New(&redlock.Options{TLS: &tls.Config{}}, plain)
	wantRefusal(t, err, "set TLSConfig")
	_, err = New(&redlock.Options{Dial: noDial(t)}, plain)
	wantRefusal(t, err, "set Dialer")
	_, err = New(&redlock.Options{Authenticator: login{}}, plain)
	wantRefusal(t, err, "set a provider")
}

func TestAFailoverClientIsRefusedInEveryMode(t *testing.T) {
	t.Parallel()
	universal := redis.UniversalOptions{MasterName: "m", Addrs: hosts, Dialer: noDial(t)}
	routing := universal
	routing.RouteRandomly = true
	failover := own(t, redis.NewFailoverClient(universal.Failover()))
	for name, clients := range map[string][]redis.UniversalClient{
		"NewFailoverClient":        {failover},
		"among others":             {own(t, redis.NewClient(&redis.Options{Addr: hosts[0], Dialer: noDial(t)})), failover},
		"WithTimeout":              {failover.WithTimeout(time.Second)},
		"embedded":                 {struct{ *redis.Client }{failover}},
		"from its options":         {own(t, redis.NewClient(failover.Options()))},
		"NewUniversalClient":       {own(t, redis.NewUniversalClient(&universal))},
		"with routing to replicas": {own(t, redis.NewUniversalClient(&routing))},
	} {
		t.Run(name, func(t *testing.T) {
			for _, o := range []*redlock.Options{nil, bestEffort()} {
				_, err := New(o, clients...)
				wantRefusal(t, err, "goredis.NewFailover")
			}
		})
	}
}

func TestFailoverOptionsThatCannotLockAreRefused(t *testing.T) {
	t.Parallel()
	for says, o := range map[string]*redis.FailoverOptions{
		"it is nil":           nil,
		"ReplicaOnly":         {MasterName: "m", SentinelAddrs: hosts, ReplicaOnly: true},
		"OnConnect":           {MasterName: "m", SentinelAddrs: hosts, OnConnect: onConnect},
		"no MasterName":       {SentinelAddrs: hosts},
		"no address":          {MasterName: "m"},
		"sentinels: the user": {MasterName: "m", SentinelAddrs: hosts, SentinelUsername: "app"},
		"the same sentinel":   {MasterName: "m", SentinelAddrs: []string{hosts[0], hosts[0]}, SentinelPassword: "secret"},
	} {
		_, err := NewFailover(nil, o)
		wantRefusal(t, err, says)
	}
}
