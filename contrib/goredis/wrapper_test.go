package goredis

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/redlock/internal/testkit/redisserver"
	"example.com/redlock/internal/testutil/need"
)

func TestAWrapperSharesLocksWithItsURL(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	server := redisserver.StartN(t, 1)[0]
	byURL := declared(t, lockerAt(t, nil, server.URL()+"?db=2"))
	client := own(t, redis.NewClient(&redis.Options{Addr: server.Addr(), DB: 2}))
	lk, err := New(checked(), struct{ *redis.Client }{client})
	wantErr(t, err, nil)
	wantShared(t, byURL, closing(t, lk))
}

func TestAWrapperThatHidesItsOptionsIsRefused(t *testing.T) {
	t.Parallel()
	type tracedClient struct{ redis.UniversalClient }
	_, err := New(nil, tracedClient{own(t, redis.NewClient(&redis.Options{Dialer: noDial(t)}))})
	wantRefusal(t, err, "goredis.tracedClient does not expose its options: pass the *redis.Client")
}

func TestAWrapperWithoutAClientIsRefused(t *testing.T) {
	t.Parallel()
	type wrapper struct{ *redis.Client }
	for _, client := range []redis.UniversalClient{
		(*wrapper)(nil), wrapper{}, struct{ *redis.ClusterClient }{}, &redis.Client{}, &redis.ClusterClient{},
	} {
		_, err := New(nil, client)
		wantRefusal(t, err, "it is nil")
	}
}
