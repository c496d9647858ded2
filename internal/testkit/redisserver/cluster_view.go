package redisserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// node is what a line of CLUSTER NODES says of a member.
type node struct {
	master  string // the id of its master; "-" if it is one
	slots   string // ranges, and slots on the move in brackets
	healthy bool
}

func (n node) serves(slot int) bool {
	for _, span := range strings.Fields(n.slots) {
		from, to, isRange := strings.Cut(span, "-")
		if !isRange {
			to = from
		}
		first, err := strconv.Atoi(from)
		last, _ := strconv.Atoi(to)
		if err == nil && first <= slot && slot <= last {
			return true
		}
	}
	return false
}

// view is the cluster as one member sees it, by id. Addresses would not do: on the unix socket,
// newer servers show no TLS ports.
type view map[string]node

func askView(ctx context.Context, s *Server) (view, error) {
	text, err := ask[string](ctx, s, "CLUSTER", "NODES")
	v := make(view)
	for line := range strings.Lines(text) {
		// id address flags master ping pong epoch link slots...
		f := strings.Fields(line)
		flags := strings.TrimPrefix(f[2], "myself,")
		healthy := (flags == "master" || flags == "slave") && f[7] == "connected"
		v[f[0]] = node{master: f[3], slots: strings.Join(f[8:], " "), healthy: healthy}
	}
	return v, err
}

// pick returns the members that match in a view.
func (c *Cluster) pick(v view, match func(node) bool) []*Server {
	return slices.DeleteFunc(c.Servers(), func(s *Server) bool { return !match(v[c.ids[s]]) })
}

func (c *Cluster) replicasIn(v view, master *Server) []*Server {
	return c.pick(v, func(n node) bool { return n.master == c.ids[master] })
}

// agreed returns the members that choose finds, if they are the same in the views of all members
// that answer.
func (c *Cluster) agreed(ctx context.Context, choose func(view) []*Server) ([]*Server, error) {
	var answers [][]*Server
	for _, s := range c.servers {
		v, err := askView(ctx, s)
		if err == nil {
			answers = append(answers, choose(v))
		}
	}
	answers = slices.CompactFunc(answers, slices.Equal)
	switch {
	case ctx.Err() != nil || len(answers) == 0:
		return nil, errors.New("no answer from the members")
	case len(answers) > 1:
		return nil, errors.New("the members disagree")
	}
	return answers[0], nil
}

// checkMaster returns the master of a slot, if the members agree on it and it answers.
func (c *Cluster) checkMaster(ctx context.Context, slot int) (*Server, error) {
	owners, err := c.agreed(ctx, func(v view) []*Server {
		return c.pick(v, func(n node) bool { return n.serves(slot) })
	})
	if err != nil {
		return nil, err
	}
	if len(owners) != 1 {
		return nil, fmt.Errorf("it has %d masters", len(owners))
	}
	return owners[0], checkInSync(ctx, owners[0], nil)
}

// Master returns the master of a hash slot. It waits until all reachable members agree on a master that
// is reachable too, so if the master was killed or frozen, it waits for the failover.
func (c *Cluster) Master(ctx context.Context, slot int) (*Server, error) {
	if slot < 0 || slot >= slotCount {
		return nil, fmt.Errorf("redisserver: there is no slot %d", slot)
	}
	return pollFor(ctx, fmt.Sprint("a master of slot ", slot), func() (*Server, error) { return c.checkMaster(ctx, slot) })
}

// Replicas returns a master's replicas, including failed ones, once all reachable members agree on
// them.
func (c *Cluster) Replicas(ctx context.Context, master *Server) ([]*Server, error) {
	return pollFor(ctx, "the replicas of "+master.Addr(), func() ([]*Server, error) {
		return c.agreed(ctx, func(v view) []*Server { return c.replicasIn(v, master) })
	})
}

// Whole waits until all members are serving, consider each other healthy and agree on roles and slots,
// and the replicas have every write from before the call. It does not restart any member.
func (c *Cluster) Whole(ctx context.Context) error {
	return poll(ctx, "a whole cluster", func() error { return c.checkWhole(ctx) })
}

func (c *Cluster) checkWhole(ctx context.Context) error {
	first, err := askView(ctx, c.servers[0])
	if err != nil {
		return err
	}
	for _, s := range c.servers {
		err = c.checkMember(ctx, s, first)
		if err != nil {
			return err
		}
	}
	for _, s := range c.servers {
		if first[c.ids[s]].master != "-" {
			continue
		}
		err = checkInSync(ctx, s, c.replicasIn(first, s))
		if err != nil {
			return err
		}
	}
	return nil
}

// checkMember objects unless a member serves, and sees all members healthy and as in want.
func (c *Cluster) checkMember(ctx context.Context, s *Server, want view) error {
	info, err := askFields(ctx, s, "CLUSTER", "INFO")
	if err != nil {
		return err
	}
	if info["cluster_state"] != "ok" {
		return fmt.Errorf("the cluster is down for %s", s.Addr())
	}
	v, err := askView(ctx, s)
	if err != nil {
		return err
	}
	for other, id := range c.ids {
		if !v[id].healthy || v[id] != want[id] {
			return fmt.Errorf("%s sees %s as %+v, and %s as %+v", s.Addr(), other.Addr(), v[id], c.servers[0].Addr(), want[id])
		}
	}
	return nil
}
