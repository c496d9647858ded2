// Package peers has the locks that the benchmark compares, each behind the same
// two calls.
package peers

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/go-redsync/redsync/v4"

	"example.com/redlock/test/bench/internal/stores"
)

// TTL is the same for all that have one: the default of this project.
const TTL = 10 * time.Second

// quickRetry is how often other libraries poll for a slot or a set, so that they can meet a request's deadline.
const quickRetry = 10 * time.Millisecond

// Held is a lock that was taken.
type Held struct {
	// Unlock gives it back. It is an error if the lock was not held any more, or if
	// too few nodes confirmed.
	Unlock func(context.Context) error
	// Token is larger than that of every earlier holder; 0 for a lock without.
	Token uint64
}

// Peer is one lock under load. Lock may be called from many goroutines.
type Peer interface {
	// Lock takes all names, waiting for other holders as long as ctx lives. Only
	// raw and the peers for which HasSets is true take more than one.
	Lock(ctx context.Context, names []string) (Held, error)
	Close() error
}

// Semaphore is a Peer that was opened with Settings.Slots.
type Semaphore interface {
	// TryLock takes a slot without waiting. If all are taken, its error matches redlock.ErrHeld.
	TryLock(ctx context.Context, name string) (Held, error)
}

// Settings say what to open.
type Settings struct {
	// Nodes are redis:// URLs, or the one URL of a Redis Cluster or of another store.
	Nodes []string
	// Own tells that the nodes were started for this run, and are blank.
	Own bool
	// Goroutines is how many will lock at the same time.
	Goroutines int
	// Latency is what each round trip takes besides the machine's own time.
	Latency time.Duration
	// BestEffort is the option of redlock. The other locks on Redis have nothing else.
	BestEffort bool
	// Slots makes each name a semaphore of that size.
	Slots int
	// Deadlines tells that callers will often run out of time.
	Deadlines bool
}

var built = map[string]func(context.Context, Settings) (Peer, error){
	"redlock":            openRedlock,
	"redlock-prometheus": openCollected,
	"redsync":            redsyncOver(goRedisDriver),
	"redsync-failfast":   redsyncOver(goRedisDriver, redsync.WithFailFast(true)),
	"redsync-rueidis":    redsyncOver(rueidisDriver),
	"redislock":          openRedislock,
	"rueidislock":        openRueidislock,
	"sorted-set":         openSortedSet,
	"raw":                openRaw,
	"advisory":           openAdvisory,
	"sql":                openSQL,
	"etcd":               openEtcd,
	"zookeeper":          openZooKeeper,
	"naive":              func(context.Context, Settings) (Peer, error) { return naivePeer{}, nil },
}

// Store returns the kind of store that the peer locks on. For redlock it is the default.
func Store(name string) string {
	switch name {
	case "advisory", "sql":
		return stores.Postgres
	case "etcd":
		return stores.Etcd
	case "zookeeper":
		return stores.ZooKeeper
	}
	return stores.Redis
}

// SingleNode reports whether the peer locks on one node only.
func SingleNode(name string) bool {
	return name == "redislock" || name == "rueidislock" || name == "sorted-set"
}

// IsBaseline reports whether the peer only shows what bare requests cost, and is not a lock that anyone would use.
func IsBaseline(name string) bool { return name == "raw" || name == "sql" }

// Waits reports whether the peer can wait for a holder.
func Waits(name string) bool { return name != "sql" }

// HasSlots reports whether the peer can be a Semaphore.
func HasSlots(name string) bool { return name == "redlock" || name == "sorted-set" }

// HasSets reports whether callers of the peer can contend for overlapping sets of names.
func HasSets(name string) bool { return name == "redlock" || name == "redislock" || name == "naive" }

// OnCluster reports whether the peer can lock on a Redis Cluster.
func OnCluster(name string) bool {
	return name == "redislock" || name == "redlock" || strings.HasPrefix(name, "redsync")
}

// Check reports whether there is a peer of that name.
func Check(name string) error {
	if built[name] != nil {
		return nil
	}
	return fmt.Errorf("no peer %q: there are %s", name, strings.Join(slices.Sorted(maps.Keys(built)), ", "))
}

// Open opens the peer of that name. ctx bounds the opening only.
func Open(ctx context.Context, name string, s Settings) (Peer, error) {
	if err := Check(name); err != nil {
		return nil, err
	}
	return built[name](ctx, s)
}
