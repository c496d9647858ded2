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

	"example.com/redlock/testkit/netns"
)

const slotCount = 16384

// ClusterOptions say how to start a Cluster. The zero value is three masters without replicas.
type ClusterOptions struct {
	Program string // as in Options; Redis 6.2 or later, or Valkey

	Shards      int           // 0: three
	Replicas    int           // of each shard
	NodeTimeout time.Duration // cluster-node-timeout; 0: two seconds
	Args        []string      // command line options of each member; they beat the defaults

	// TLS is for clients, replication and the cluster bus alike; nil: without.
	TLS *TLS

	// Network gives each member a host of its own; nil: all are on the loopback interface.
	Network *netns.Network
}

// Cluster is a Redis Cluster. A member that is killed comes back by its Restart, without data.
// The methods are for any goroutine, and those that wait do so until their context ends.
type Cluster struct {
	group   group
	servers []*Server
	ids     map[*Server]string
}

// StartCluster starts a Cluster and returns once it is Whole. That takes two seconds at least,
// for which Redis lets no new master serve. ctx bounds the start only.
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

// Servers returns all members. Those that began as masters come first, in the order of their slots.
func (c *Cluster) Servers() []*Server { return slices.Clone(c.servers) }

// Stop ends all members for good. Stopping twice is fine.
func (c *Cluster) Stop() error { return c.group.stop() }
