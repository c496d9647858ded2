package main

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/faults/internal/setup"
	"example.com/redlock/testkit/faultproxy"
)

// fault is one kind of fault. This file has those that any store can suffer.
type fault struct {
	label  string
	target target
	// role chooses the node. Without one, any node will do.
	role role
	// inject causes the fault, and undoes it before it returns.
	inject func(context.Context, blow) error
}

// target is what suffers a fault.
type target int

const (
	aServer target = iota
	aLink          // the connections to one server
	aClient
)

// role finds a node that has some role at present.
type role func(context.Context, blow) (*setup.Node, error)

// on returns the faults for the node that has a role.
func on(name string, r role, faults ...fault) (aimed []fault) {
	for _, f := range faults {
		f.label = name + " " + f.label
		f.role = r
		aimed = append(aimed, f)
	}
	return aimed
}

// during calls do, waits, and calls undo. undo is called even if ctx ends first.
func during(ctx context.Context, d time.Duration, do, undo func() error) error {
	if err := do(); err != nil {
		return err
	}
	sleep(ctx, d)
	return undo()
}

var (
	// A server that is killed comes back with what it has on disk. For a Redis that is nothing, unless it is durable.
	killed = fault{label: "killed", inject: func(ctx context.Context, b blow) error {
		return during(ctx, b.length, b.node.Kill, func() error { return b.node.Restart(ctx) })
	}}
	restarted = fault{label: "restarted", inject: func(ctx context.Context, b blow) error {
		return b.node.Restart(ctx)
	}}
	frozen = fault{label: "frozen", inject: func(ctx context.Context, b blow) error {
		return during(ctx, b.length, b.node.Freeze, b.node.Thaw)
	}}
	allKilled = fault{label: "all killed", inject: func(ctx context.Context, b blow) (err error) {
		for _, n := range b.Nodes {
			err = errors.Join(err, n.Kill())
		}
		sleep(ctx, b.length)
		for _, n := range b.Nodes {
			err = errors.Join(err, n.Restart(ctx))
		}
		return err
	}}
)

var (
	clientPaused = fault{label: "client paused", target: aClient, inject: func(ctx context.Context, b blow) error {
		return during(ctx, b.longer(), b.client.Freeze, b.client.Thaw)
	}}
	clientKilled = fault{label: "client killed", target: aClient, inject: func(ctx context.Context, b blow) error {
		return during(ctx, b.length/4, b.client.Kill, b.client.Restart)
	}}
	clientCutOff = fault{label: "client cut off", target: aClient, inject: func(ctx context.Context, b blow) error {
		b.client.Network().SetSilent(true)
		defer b.client.Network().SetSilent(false)
		sleep(ctx, b.longer())
		return nil
	}}
)

// longer is the length of a fault that mostly outlasts a lease.
func (b blow) longer() time.Duration { return b.length + b.config.TTL*3/4 }

var (
	partitioned = linkFault("partitioned", func(p *faultproxy.Proxy, _ blow) {
		p.SetMode(faultproxy.ToServer, faultproxy.Swallow)
		p.SetMode(faultproxy.ToClient, faultproxy.Swallow)
	})
	repliesLost  = linkFault("loses replies", func(p *faultproxy.Proxy, _ blow) { p.SetMode(faultproxy.ToClient, faultproxy.Swallow) })
	repliesLate  = linkFault("answers late", func(p *faultproxy.Proxy, _ blow) { p.SetMode(faultproxy.ToClient, faultproxy.Hold) })
	requestsLate = linkFault("gets requests late", func(p *faultproxy.Proxy, _ blow) { p.SetMode(faultproxy.ToServer, faultproxy.Hold) })
	reset        = linkFault("resets connections", func(p *faultproxy.Proxy, b blow) {
		p.CutAfter(faultproxy.ToClient, b.random.Int64N(200)) // in the middle of a reply
	})
	distant = linkFault("far away", func(p *faultproxy.Proxy, b blow) {
		p.SetDelay(faultproxy.ToServer, between(b.random, 0, 40*time.Millisecond))
		p.SetDelay(faultproxy.ToClient, between(b.random, 0, 40*time.Millisecond))
	})
)

// linkFault returns a fault of the links between a node and some clients, one at least.
func linkFault(label string, disturb func(*faultproxy.Proxy, blow)) fault {
	return fault{label: label, target: aLink, inject: func(ctx context.Context, b blow) error {
		for _, c := range b.clients {
			if c == b.client || b.random.IntN(2) == 0 {
				disturb(c.Link(b.node), b)
				defer mend(c.Link(b.node))
			}
		}
		sleep(ctx, b.length)
		return nil
	}}
}

func mend(p *faultproxy.Proxy) {
	for _, d := range []faultproxy.Direction{faultproxy.ToServer, faultproxy.ToClient} {
		p.SetMode(d, faultproxy.Pass)
		p.SetDelay(d, 0)
		p.CutAfter(d, -1)
	}
}

// leader is a role in etcd and ZooKeeper.
func leader(ctx context.Context, b blow) (*setup.Node, error) {
	i, err := b.leaderIndex(ctx)
	return b.Nodes[i], err
}

func follower(ctx context.Context, b blow) (*setup.Node, error) {
	i, err := b.leaderIndex(ctx)
	return b.Nodes[(i+1+b.random.IntN(len(b.Nodes)-1))%len(b.Nodes)], err
}

func (r *run) leaderIndex(ctx context.Context) (int, error) {
	if r.Etcd != nil {
		return r.Etcd.Leader(ctx)
	}
	return r.Ensemble.Leader(ctx)
}
