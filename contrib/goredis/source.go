package goredis

import (
	"crypto/tls"
	"errors"
	"reflect"

	"github.com/redis/go-redis/v9"

	"example.com/redlock/redisnode"
)

// failoverAddr is the Addr of a client from redis.NewFailoverClient. Nothing else tells one apart.
const failoverAddr = "FailoverClient"

var (
	errNil      = errors.New("it is nil")
	errFailover = errors.New("a failover client hides its sentinels: give its redis.FailoverOptions to goredis.NewFailover; " +
		"best effort (Options.BestEffort) does without them, but then two may hold a lock for up to a TTL after a failover")
	errFailoverAmongOthers = errors.New("a failover client hides its master's name, so it cannot be one node among others: " +
		"give the redis.FailoverOptions to goredis.NewFailover")
	errNoCluster = errors.New("with ClusterSlots, as from NewFailoverClusterClient, it is no Redis Cluster: " +
		"give the redis.FailoverOptions to goredis.NewFailover, or a redis.Client for each independent server")
	errRing        = errors.New("a Ring moves keys between its shards: give a redis.Client for each independent server")
	errReplicaOnly = errors.New("ReplicaOnly leads to replicas, and locks need the master")
	errOnConnect   = errors.New("OnConnect may log in or choose a database, and cannot be run on the connections of a Locker: " +
		"give a client without it, with Password or a credentials provider, and DB")
	errNewClient = errors.New("NewClient may give the members other credentials or TLS, which cannot be seen: " +
		"give a cluster client without it")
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

func ofClient(client redis.UniversalClient, bestEffort, alone bool) (source, error) {
	inner, err := unwrap(client)
	if err != nil {
		return source{}, err
	}
	switch c := inner.(type) {
	case *redis.Client:
		switch {
		case c.Options().Addr == failoverAddr && !alone:
			return source{}, errFailoverAmongOthers
		case c.Options().Addr == failoverAddr && !bestEffort:
			return source{}, errFailover
		}
		return ofServer(c.Options())
	case *redis.ClusterClient:
		return ofCluster(c.Options())
	}
	return source{}, errRing
}

func ofServer(o *redis.Options) (source, error) {
	url, err := serverURL(o)
	return source{
		url:       url,
		dial:      serverDialer(o),
		tls:       o.TLSConfig,
		login:     login{o.StreamingCredentialsProvider, o.CredentialsProviderContext, o.CredentialsProvider, account{o.Username, o.Password}},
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
		login:     login{o.StreamingCredentialsProvider, o.CredentialsProviderContext, o.CredentialsProvider, account{o.Username, o.Password}},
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
		login:     login{o.StreamingCredentialsProvider, o.CredentialsProviderContext, o.CredentialsProvider, account{o.Username, o.Password}},
		onConnect: o.OnConnect != nil,
	}, err
}

func (s source) open(bestEffort bool) ([]*redisnode.Node, error) {
	if s.onConnect {
		return nil, errOnConnect
	}
	credentials, err := s.login.reader()
	if err != nil {
		return nil, err
	}
	o := &redisnode.Options{Hooks: &redisnode.Hooks{Credentials: credentials}, BestEffort: bestEffort}
	url := s.url
	switch {
	case s.dial != nil: // as in go-redis, TLS is its job
		o.Hooks.Dial = s.dial.checked(s.tls != nil)
	case s.tls != nil:
		o.TLS = s.tls
		url = withTLS(url)
	}
	return redisnode.OpenAll(url, o)
}
