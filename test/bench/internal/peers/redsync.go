package peers

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime"

	"github.com/go-redsync/redsync/v4"
	redsyncredis "github.com/go-redsync/redsync/v4/redis"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	redsyncrueidis "github.com/go-redsync/redsync/v4/redis/rueidis"
	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/rueidis"
	"github.com/redis/rueidis/rueidiscompat"

	"example.com/redlock/test/bench/internal/stores"
)

// redsyncPeer is go-redsync over one of its drivers, with redsync's own defaults but
// for these:
//
//   - expiry: the TTL of all peers, in place of 8 s;
//   - tries: as many as fit into the run, in place of 32, after which it would
//     give up on a contended name;
//   - ContextTimeoutEnabled, without which go-redis ignores the node timeout
//     that redsync asks for (a twentieth of the expiry). It stays off if callers
//     have deadlines, because a SET that is cut off can block the lock for a TTL;
//   - Unlock gets the same node timeout, for which redsync has no default: a
//     frozen node would hold it up for go-redis's read timeouts;
//   - with distant nodes, go-redis has a connection for every goroutine. On
//     loopback go-redis's own size, ten for each core, is faster; with 20 ms more,
//     128 goroutines have three times the rate with a pool for all of them.
type redsyncPeer struct {
	rs      *redsync.Redsync
	options []redsync.Option
	closers []func() error
}

// redsyncDriver opens a client for one node, or for a Cluster.
type redsyncDriver func(url string, s Settings) (pool redsyncredis.Pool, closer func() error, err error)

// unlockTimeout is what Lock has by redsync's default timeout factor.
const unlockTimeout = TTL / 20

// redsyncOver returns the function that opens redsync over a driver.
func redsyncOver(driver redsyncDriver, options ...redsync.Option) func(context.Context, Settings) (Peer, error) {
	options = append(options, redsync.WithExpiry(TTL), redsync.WithTries(math.MaxInt32))
	return func(_ context.Context, s Settings) (Peer, error) {
		p := &redsyncPeer{options: options}
		var pools []redsyncredis.Pool
		for _, url := range s.Nodes {
			pool, closer, err := driver(url, s)
			if err != nil {
				return nil, errors.Join(fmt.Errorf("redsync: %w", err), p.Close())
			}
			pools, p.closers = append(pools, pool), append(p.closers, closer)
		}
		p.rs = redsync.New(pools...)
		return p, nil
	}
}

func goRedisDriver(url string, s Settings) (redsyncredis.Pool, func() error, error) {
	logging.Disable() // its notes on broken connections are counted as errors here
	c, err := goRedisClient(url, s)
	if err != nil {
		return nil, nil, err
	}
	return goredis.NewPool(c), c.Close, nil
}

func goRedisClient(url string, s Settings) (redis.UniversalClient, error) {
	if stores.IsRedisCluster(url) {
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: stores.Addrs(url), ContextTimeoutEnabled: !s.Deadlines}), nil
	}
	o, err := redis.ParseURL(url)
	if err != nil {
		return nil, err
	}
	o.ContextTimeoutEnabled = !s.Deadlines
	if s.Latency > 0 {
		o.PoolSize = max(10*runtime.GOMAXPROCS(0), s.Goroutines)
	}
	return redis.NewClient(o), nil
}

// rueidisDriver has the default options of rueidis, which pipelines the requests of all goroutines.
func rueidisDriver(url string, _ Settings) (_ redsyncredis.Pool, _ func() error, err error) {
	o := rueidis.ClientOption{InitAddress: stores.Addrs(url)}
	if !stores.IsRedisCluster(url) {
		if o, err = rueidis.ParseURL(url); err != nil {
			return nil, nil, err
		}
	}
	c, err := rueidis.NewClient(o)
	if err != nil {
		return nil, nil, err
	}
	return redsyncrueidis.NewPool(rueidiscompat.NewAdapter(c)), func() error { c.Close(); return nil }, nil
}

func (p *redsyncPeer) Lock(ctx context.Context, names []string) (Held, error) {
	m := p.rs.NewMutex(names[0], p.options...)
	if err := m.LockContext(ctx); err != nil {
		return Held{}, err
	}
	return Held{Unlock: func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, unlockTimeout)
		defer cancel()
		return unlockMutex(ctx, m)
	}}, nil
}

func (p *redsyncPeer) call(ctx context.Context, names []string) error {
	m := p.rs.NewMutex(names[0], p.options...)
	if err := m.LockContext(ctx); err != nil {
		return err
	}
	return unlockMutex(ctx, m)
}

func unlockMutex(ctx context.Context, m *redsync.Mutex) error {
	ok, err := m.UnlockContext(ctx)
	switch {
	case ok:
		return nil // a quorum confirmed; what the others said does not matter
	case err != nil:
		return err
	}
	return errors.New("redsync: not held any more")
}

func (p *redsyncPeer) Close() error {
	var errs []error
	for _, closer := range p.closers {
		errs = append(errs, closer())
	}
	return errors.Join(errs...)
}
