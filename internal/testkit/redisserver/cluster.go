package redisserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"example.com/redlock/internal/testkit/netns"
)

const slotCount = 16384

// ClusterOptions configures a Cluster. The zero value is three masters without replicas.
type ClusterOptions struct {
	Program string // as in Options; Redis 6.2 or later, or Valkey

	Shards      int           // defaults to three
	Replicas    int           // per shard
	NodeTimeout time.Duration // cluster-node-timeout; defaults to two seconds
	Args        []string      // command line options of each member; they override the defaults

	// TLS, if not nil, enables TLS for clients, replication and the cluster bus.
	TLS *TLS

	// Network gives each member a host of its own. If it is nil, all members use the loopback interface.
	Network *netns.Network
}

// Cluster is a Redis Cluster. Calling Restart on a killed member brings it back without its data. The
// methods are safe for concurrent use, and stop waiting when their context ends.
type Cluster struct {
	group   group
	servers []*Server
	ids     map[*Server]string
}

// StartCluster starts a Cluster and waits until it is healthy, as Whole does. This takes at least two
// seconds, because Redis does not let a new master serve sooner. ctx limits only the startup.
func StartCluster(ctx context.Context, o ClusterOptions) (*Cluster, error) {
	if o.Shards < 0 || o.Replicas < 0 || o.NodeTimeout < 0 {
		return nil, errors.New("redisserver: a number in ClusterOptions is negative")
	}
	o.Shards = cmp.Or(o.Shards, 3)
	o.NodeTimeout = cmp.Or(o.NodeTimeout, 2*time.Second)
	c := &Cluster{group: group{program: o.Program, tls: o.TLS, network: o.Network}, ids: make(map[*Server]string)}
	err := c.start(ctx, o)
	if err != nil {
		_ = c.Stop() // the first error says more
		return nil, err
	}
	return c, nil
}

func (c *Cluster) start(ctx context.Context, o ClusterOptions) error {
	n := o.Shards * (1 + o.Replicas)
	places, err := c.group.places(n)
	if err != nil {
		return err
	}
	c.servers, err = c.group.start(ctx, dataMember, places, func(int) []string { return o.args() })
	if err != nil {
		return err
	}
	for i := range n {
		err = c.prepare(ctx, i, o.Shards)
		if err != nil {
			return err
		}
	}
	err = inParallel(n, func(i int) error { return c.join(ctx, i, o.Shards) })
	if err != nil {
		return err
	}
	return c.Whole(ctx)
}

func (o ClusterOptions) args() []string {
	args := []string{
		"--cluster-enabled", "yes",
		"--cluster-node-timeout", milliseconds(o.NodeTimeout),
		// A replica is promoted however far it lags.
		"--cluster-replica-validity-factor", "0",
		// Members stay in their shards.
		"--cluster-allow-replica-migration", "no",
	}
	if o.TLS != nil {
		args = append(args, "--tls-cluster", "yes")
	}
	return append(args, o.Args...)
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// prepare learns the id of the i-th member, and gives it an epoch and its slots. With epochs of
// their own the members have no collisions to settle.
func (c *Cluster) prepare(ctx context.Context, i, shards int) error {
	s := c.servers[i]
	id, err := s.Do(ctx, "CLUSTER", "MYID")
	if err != nil {
		return err
	}
	c.ids[s] = fmt.Sprint(id)
	_, err = s.Do(ctx, "CLUSTER", "SET-CONFIG-EPOCH", strconv.Itoa(i+1))
	if err != nil || i >= shards {
		return err
	}
	command := []string{"CLUSTER", "ADDSLOTS"} // Redis 6.2 has no ADDSLOTSRANGE
	for slot := firstSlot(i, shards); slot < firstSlot(i+1, shards); slot++ {
		command = append(command, strconv.Itoa(slot))
	}
	_, err = s.Do(ctx, command...)
	return err
}

// firstSlot divides the slots evenly, and rounds as redis-cli --cluster create does.
func firstSlot(shard, shards int) int {
	return int(math.Round(float64(shard) * slotCount / float64(shards)))
}

// join gives the i-th member its role, and then has it meet those before it. So they hear of
// the role at once, and not by gossip.
func (c *Cluster) join(ctx context.Context, i, shards int) error {
	s := c.servers[i]
	if i >= shards {
		master := i % shards
		err := poll(ctx, "a replica to know its master", func() error {
			_, err := s.Do(ctx, "CLUSTER", "REPLICATE", c.ids[c.servers[master]])
			if err != nil {
				return errors.Join(err, c.meet(ctx, s, master))
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return inParallel(i, func(other int) error { return c.meet(ctx, s, other) })
}

func (c *Cluster) meet(ctx context.Context, s *Server, other int) error {
	_, err := s.Do(ctx, "CLUSTER", "MEET", c.servers[other].host.IP(), c.servers[other].port())
	return err
}

// URL returns the address of the Cluster, with all members, in the form that redlock.Open takes.
func (c *Cluster) URL() string { return c.servers[0].scheme() + "+cluster://" + addrList(c.servers) }

// Servers returns all members. The initial masters come first, in the order of their slots.
func (c *Cluster) Servers() []*Server { return slices.Clone(c.servers) }

// Stop permanently stops all members. It is safe to call more than once.
func (c *Cluster) Stop() error { return c.group.stop() }
