package redisserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// FailoverMode is the option of CLUSTER FAILOVER.
type FailoverMode string

// The modes differ in which servers the replica consults.
const (
	Orderly  FailoverMode = ""         // its master, for all that it wrote, and then the other masters
	Force    FailoverMode = "FORCE"    // only the other masters
	Takeover FailoverMode = "TAKEOVER" // no other server
)

// failoverAttempt is the time after which Redis gives up a manual failover.
const failoverAttempt = 5 * time.Second

// Failover promotes a replica by CLUSTER FAILOVER. It returns once all members that answer see it
// as a master with slots.
func (c *Cluster) Failover(ctx context.Context, replica *Server, mode FailoverMode) error {
	command := []string{"CLUSTER", "FAILOVER"}
	if mode != Orderly {
		command = append(command, string(mode))
	}
	_, err := replica.Do(ctx, command...)
	if err != nil {
		return err
	}
	asked := time.Now()
	return poll(ctx, "the promotion of "+replica.Addr(), func() error {
		// Masters refuse their votes if they have just voted in the same shard.
		if time.Since(asked) > failoverAttempt {
			asked = time.Now()
			_, _ = ask[string](ctx, replica, command...) // refused if it is a master by now
		}
		masters, err := c.agreed(ctx, func(v view) []*Server {
			return c.pick(v, func(n node) bool { return n.slots != "" })
		})
		if err == nil && !slices.Contains(masters, replica) {
			return errors.New("it is still a replica")
		}
		return err
	})
}

// Lag stops a master's writes from reaching its replicas, until EndLag is called or the master
// restarts. The cluster bus keeps working, so no member is suspected of failing, and a replica is
// promoted if the master is killed. An Orderly failover cannot succeed meanwhile.
func (c *Cluster) Lag(ctx context.Context, master *Server) error { return shutOutPeers(ctx, master) }

// EndLag undoes Lag. Whole waits until the replicas have caught up.
func (c *Cluster) EndLag(ctx context.Context, master *Server) error { return admitPeers(ctx, master) }

// MoveSlot moves a hash slot to another master key by key, as redis-cli --cluster reshard does, and
// waits until all reachable members know the new owner. If moved is not nil, it is called after each
// key, during the migration. An error can leave the migration unfinished.
func (c *Cluster) MoveSlot(ctx context.Context, slot int, to *Server, moved func(key string)) error {
	from, err := c.Master(ctx, slot)
	if err != nil || from == to {
		return err
	}
	number := strconv.Itoa(slot)
	setSlot := func(on *Server, state string, other *Server) func() error {
		return func() error {
			_, err := on.Do(ctx, "CLUSTER", "SETSLOT", number, state, c.ids[other])
			return err
		}
	}
	for _, step := range []func() error{
		setSlot(to, "IMPORTING", from),
		setSlot(from, "MIGRATING", to),
		func() error { return moveKeys(ctx, number, from, to, moved) },
		setSlot(to, "NODE", to),
		setSlot(from, "NODE", to),
	} {
		err = step()
		if err != nil {
			return err
		}
	}
	return poll(ctx, "the move of slot "+number, func() error {
		master, err := c.checkMaster(ctx, slot)
		if err == nil && master != to {
			return fmt.Errorf("its master is %s", master.Addr())
		}
		return err
	})
}

func moveKeys(ctx context.Context, slot string, from, to *Server, moved func(key string)) error {
	const database, timeout = "0", "10000"
	for {
		reply, err := from.Do(ctx, "CLUSTER", "GETKEYSINSLOT", slot, "1")
		keys, _ := reply.([]any)
		if len(keys) == 0 {
			return err
		}
		key := fmt.Sprint(keys[0])
		reply, err = from.Do(ctx, "MIGRATE", to.host.IP(), to.port(), key, database, timeout, "AUTH2", adminUser, userPassword)
		if err != nil {
			return err
		}
		// The reply is NOKEY if the key has gone meanwhile.
		if reply == "OK" && moved != nil {
			moved(key)
		}
	}
}
