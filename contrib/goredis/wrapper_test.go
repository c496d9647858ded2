package goredis

import (
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"example.com/redlock/internal/testutil/need"
	"example.com/redlock/testkit/redisserver"
)

type (
	// wrapper has the shape of Gitea's client.
	wrapper struct {
		redis.UniversalClient
		name string
	}
	clientWrapper struct {
		sync.Mutex
		*redis.Client
		replica *redis.Client
	}
	privateInterface interface{ redis.UniversalClient }
	privateAlias     = redis.Client
)

func TestAWrapperSharesLocksWithItsURL(t *testing.T) {
	need.Installed(t, need.Redis)
	t.Parallel()
	server := redisserver.StartN(t, 1)[0]
	byURL := declared(t, lockerAt(t, nil, server.URL()+"?db=2"))
	client := own(t, redis.NewClient(&redis.Options{Addr: server.Addr(), DB: 2}))
	replica := own(t, redis.NewClient(&redis.Options{Dialer: noDial(t)}))
	for name, wrapped := range map[string]redis.UniversalClient{
		"by value":             wrapper{client, "cache"},
		"by pointer":           &wrapper{client, "cache"},
		"among other fields":   &clientWrapper{Client: client, replica: replica},
		"nested":               struct{ *wrapper }{&wrapper{UniversalClient: &clientWrapper{Client: client}}},
		"unexported interface": struct{ privateInterface }{wrapper{client, "cache"}},
		"unexported alias":     struct{ *privateAlias }{client},
		"copy of a client":     &struct{ redis.Client }{*client.WithTimeout(patience)},
	} {
		t.Run(name, func(t *testing.T) {
			lk, err := New(checked(), wrapped)
			wantErr(t, err, nil)
			wantShared(t, byURL, closing(t, lk))
		})
	}
}

func TestAWrapperWithoutOneUsableClientIsRefused(t *testing.T) {
	t.Parallel()
	client := own(t, redis.NewClient(&redis.Options{Dialer: noDial(t)}))
	ring := own(t, redis.NewRing(&redis.RingOptions{Dialer: noDial(t)}))
	cycle := &wrapper{}
	cycle.UniversalClient = wrapper{UniversalClient: cycle}
	type twoClients struct {
		redis.UniversalClient
		wrapper
	}
	for _, tt := range []struct {
		client redis.UniversalClient
		says   string
	}{
		{(*wrapper)(nil), "it is nil"},
		{wrapper{}, "goredis.wrapper embeds is nil"},
		{&clientWrapper{replica: client}, "embeds is nil"},
		{struct{ *wrapper }{}, "embeds is nil"},
		{wrapper{UniversalClient: (*redis.ClusterClient)(nil)}, "embeds is nil"},
		{&struct{ redis.Client }{}, "is not initialised"},
		{cycle, "embeds itself"},
		{twoClients{client, wrapper{client, "cache"}}, "embeds several clients"},
		{wrapper{ring, "cache"}, "a Ring"},
	} {
		_, err := New(nil, tt.client)
		wantRefusal(t, err, tt.says)
	}
}

func TestAClientInANamedFieldIsNotTaken(t *testing.T) {
	t.Parallel()
	_, err := unwrap(struct{ Replica *redis.Client }{own(t, redis.NewClient(&redis.Options{Dialer: noDial(t)}))})
	wantErr(t, err, errNoClient)
}
