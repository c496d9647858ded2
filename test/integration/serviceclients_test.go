package integration

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"

	"example.com/redlock"
	"example.com/redlock/contrib/goredis"
	"example.com/redlock/fence"
	"example.com/redlock/fence/redisgate"
	"example.com/redlock/test/internal/fixture"
	"example.com/redlock/test/internal/replay"
)

var restrictedServices = []string{"Redis 5", "Azure Cache for Redis", "ElastiCache Serverless", "Envoy, sharded", "twemproxy, sharded"}

// usersConn returns an application's own connection. Its handshake is kept from twemproxy, which would hang up.
func (s service) usersConn(t *testing.T, addr string) gateConn {
	staysOpen := func(command []string, next replay.Handler) string {
		reply := next(command)
		if reply == "" {
			t.Errorf("%s has closed the application's connection", command[0])
		}
		return reply
	}
	client, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress: []string{replay.Start(t, addr, replay.Refuse("^(HELLO|CLIENT)", "ERR unknown command 'HELLO'"), staysOpen)},
		Password:    s.password(), ForceSingleClient: true, DisableCache: true, AlwaysRESP2: true,
	})
	fixture.Must(t, err)
	t.Cleanup(client.Close)
	return gateConn{client}
}

// gateConn is a redisgate.Conn.
type gateConn struct{ client rueidis.Client }

func (c gateConn) Do(ctx context.Context, args ...string) (any, error) {
	reply, err := c.client.Do(ctx, c.client.B().Arbitrary(args...).Build()).ToAny()
	if rueidis.IsRedisNil(err) {
		return nil, nil
	}
	return reply, err
}

// otherConstructors open a Locker without redlock.Open.
var otherConstructors = map[string]func(t *testing.T, s service, addr string, o *redlock.Options) (*redlock.Locker, error){
	"go-redis": func(t *testing.T, s service, addr string, o *redlock.Options) (*redlock.Locker, error) {
		client := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: []string{addr}, Password: s.password(), IsClusterMode: s.isCluster()})
		t.Cleanup(func() { client.Close() })
		return goredis.New(o, client)
	},
}

func (s service) isCluster() bool { return strings.Contains(s.url, "+cluster") }

func TestEveryConstructorJudgesAServiceAlike(t *testing.T) {
	t.Parallel()
	for _, name := range append([]string{"Garnet", "Redis 4"}, restrictedServices...) {
		s := services[name]
		for way, construct := range otherConstructors {
			t.Run(name+"/"+way, func(t *testing.T) {
				t.Parallel()
				_, addr := s.startServers(t)
				o := &redlock.Options{BestEffort: true, ConnectWait: endless, TTL: longTTL, NodeTimeout: answerTime, Logger: quiet}
				lk, err := construct(t, s, addr, o)
				fixture.Must(t, err)
				defer closeLocker(t, lk)
				if s.bestEffort != "" {
					wantErrors(t, refusal(t, lk, "x"), []error{redlock.ErrUnfit})
					return
				}
				warmUp(t, lk) // no other client has loaded the scripts yet
				rival := open(t, []string{s.urlOf(addr)}, o)
				for i := range 8 { // some names belong to other shards
					held := mustAcquire(t, lk, fmt.Sprint(i), nil)
					fixture.Must(t, held.Extend(t.Context()))
					_, err = rival.TryAcquire(t.Context(), held.Name(), nil)
					wantErrors(t, err, []error{redlock.ErrHeld})
				}
			})
		}
	}
}

func TestTheGateWorksOnRestrictedServices(t *testing.T) {
	t.Parallel()
	for _, name := range restrictedServices {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			_, addr := services[name].startServers(t)
			g, err := redisgate.New(services[name].usersConn(t, addr), "42")
			fixture.Must(t, err)
			w, err := g.Open(ctx, 5)
			fixture.Must(t, err)
			_, err = w.Do(ctx, "SET", "stock:{42}", "10")
			fixture.Must(t, err)
			r, err := g.OpenShared(ctx, 6)
			fixture.Must(t, err)
			_, err = w.Do(ctx, "SET", "stock:{42}", "9")
			wantErrors(t, err, []error{fence.ErrStale})
			if got, err := r.Do(ctx, "GET", "stock:{42}"); got != "10" || err != nil {
				t.Errorf("the reader gets %v, %v; want 10", got, err)
			}
		})
	}
}
