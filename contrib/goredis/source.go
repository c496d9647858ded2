package goredis

import (
	"crypto/tls"
	"errors"
	"fmt"
	"reflect"

	"github.com/redis/go-redis/v9"

	"example.com/redlock/internal/redis/redisnode"
)

// failoverAddr is the Addr of a client from redis.NewFailoverClient. Nothing else tells one apart.
const failoverAddr = "FailoverClient"

var (
	errNil      = errors.New("it is nil, or embeds a nil client")
	errFailover = errors.New("a failover client does not expose its sentinels, so a failover could allow two holders: " +
		"pass its redis.FailoverOptions, or UniversalOptions.Failover(), to goredis.NewFailover")
	errNoCluster = errors.New("a client with ClusterSlots, for example from NewFailoverClusterClient, is not a Redis Cluster client: " +
		"pass the redis.FailoverOptions to goredis.NewFailover, or a redis.Client for each independent server")
	errRing        = errors.New("a Ring moves keys between its shards: pass a redis.Client for each independent server")
	errReplicaOnly = errors.New("ReplicaOnly connects to replicas, but locks need the master")
	errOnConnect   = errors.New("OnConnect may log in or select a database, but the Locker cannot run it: " +
		"pass a client that uses DB and Password (or a credentials provider) instead")
	errNewClient = errors.New("NewClient may change credentials or TLS settings, but the Locker cannot run it: " +
		"pass a cluster client without NewClient")
)

// source is what a Locker takes from the three kinds of options that go-redis has.
type source struct {
	// url has the addresses and the database. Nodes are named by it, as those of redlock.Open are.
	url       string
	dial      dialer // nil: that of package redisnode
	tls       *tls.Config
	login     login
	onConnect bool
}

// isNil reports whether client is nil or embeds a nil client, on which even the method Options panics.
func isNil(client redis.UniversalClient) (is bool) {
	defer func() { is = recover() != nil || is }()
	switch c := client.(type) {
	case interface{ Options() *redis.Options }:
		return c.Options() == nil
	case interface{ Options() *redis.ClusterOptions }:
		return c.Options() == nil
	}
	return client == nil
}

func ofClient(client redis.UniversalClient) (source, error) {
	if isNil(client) {
		return source{}, errNil
	}
	switch c := client.(type) { // a struct that embeds one of these clients has its method too
	case interface{ Options() *redis.Options }:
		if c.Options().Addr == failoverAddr {
			return source{}, errFailover
		}
		return ofServer(c.Options())
	case interface{ Options() *redis.ClusterOptions }:
		return ofCluster(c.Options())
	case interface{ Options() *redis.RingOptions }:
		return source{}, errRing
	}
	return source{}, fmt.Errorf("a %T does not expose its options: pass the *redis.Client or *redis.ClusterClient behind it", client)
}

func ofServer(o *redis.Options) (source, error) {
	url, err := serverURL(o)
	return source{
		url:       url,
		dial:      serverDialer(o),
		tls:       o.TLSConfig,
		login:     login{newStream(o.StreamingCredentialsProvider), o.CredentialsProviderContext, o.CredentialsProvider, account{o.Username, o.Password}},
		onConnect: o.OnConnect != nil,
	}, err
}

func ofCluster(o *redis.ClusterOptions) (source, error) {
	switch {
	case o.ClusterSlots != nil:
		return source{}, errNoCluster
	case reflect.ValueOf(o.NewClient).Pointer() != reflect.ValueOf(redis.NewClient).Pointer(): // go-redis fills this default in
		return source{}, errNewClient
	}
	url, err := clusterURL(o)
	return source{
		url:       url,
		dial:      o.Dialer,
		tls:       o.TLSConfig,
		login:     login{newStream(o.StreamingCredentialsProvider), o.CredentialsProviderContext, o.CredentialsProvider, account{o.Username, o.Password}},
		onConnect: o.OnConnect != nil,
	}, err
}

func ofSentinels(o *redis.FailoverOptions) (source, error) {
	switch {
	case o == nil:
		return source{}, errNil
	case o.ReplicaOnly:
		return source{}, errReplicaOnly
	}
	url, err := sentinelURL(o)
	return source{
		url:       url,
		dial:      o.Dialer,
		tls:       o.TLSConfig,
		login:     login{newStream(o.StreamingCredentialsProvider), o.CredentialsProviderContext, o.CredentialsProvider, account{o.Username, o.Password}},
		onConnect: o.OnConnect != nil,
	}, err
}

func (s source) open(bestEffort bool) ([]*redisnode.Node, error) {
	if s.onConnect {
		return nil, errOnConnect
	}
	if err := s.login.check(); err != nil {
		return nil, err
	}
	o := &redisnode.Options{FromClient: true, Authenticator: s.login, BestEffort: bestEffort}
	url := s.url
	switch {
	case s.dial != nil: // as in go-redis, TLS is its job
		o.Dial = s.dial.checked(s.tls != nil)
	case s.tls != nil:
		o.TLS = s.tls
		url = withTLS(url)
	}
	return redisnode.Open(url, o)
}
