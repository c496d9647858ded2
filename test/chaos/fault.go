package main

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/test/internal/setup"
	"example.com/redlock/test/internal/stage"
)

// fault is one kind of fault. This file has those of processes, which any store can suffer.
type fault struct {
	label  string
	target target
	// keepsData says that the server forgets nothing, unless a replica takes its place.
	keepsData bool
	// role chooses the node. Without one, any node will do.
	role role
	// apply causes the fault, and undoes it before it returns.
	apply func(context.Context, injection) error
}

// target is what suffers a fault.
type target int

const (
	aServer target = iota
	aLink          // the connections to one server
	aClient
)

// role finds a node that has some role at present.
type role func(context.Context, injection) (*setup.Node, error)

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
	stage.Sleep(ctx, d)
	return undo()
}

var (
	// A server that is killed comes back with what it has on disk. For a Redis that is nothing, unless it is durable.
	killed = fault{label: "killed", apply: func(ctx context.Context, in injection) error {
		return during(ctx, in.length, in.node.Kill, func() error { return in.node.Restart(ctx) })
	}}
	restarted = fault{label: "restarted", apply: func(ctx context.Context, in injection) error {
		return in.node.Restart(ctx)
	}}
	frozen = fault{label: "frozen", keepsData: true, apply: func(ctx context.Context, in injection) error {
		return during(ctx, in.length, in.node.Freeze, in.node.Thaw)
	}}
	allKilled = fault{label: "all killed", apply: func(ctx context.Context, in injection) (err error) {
		for _, n := range in.Nodes {
			err = errors.Join(err, n.Kill())
		}
		stage.Sleep(ctx, in.length)
		for _, n := range in.Nodes {
			err = errors.Join(err, n.Restart(ctx))
		}
		return err
	}}
)

var (
	clientSuspended = fault{label: "client suspended", target: aClient, apply: func(ctx context.Context, in injection) error {
		return during(ctx, in.longer(), in.client.Freeze, in.client.Thaw)
	}}
	clientKilled = fault{label: "client killed", target: aClient, apply: func(ctx context.Context, in injection) error {
		return during(ctx, in.length/4, in.client.Kill, in.client.Restart)
	}}
)

// longer is the length of a fault that mostly outlasts a lease.
func (in injection) longer() time.Duration { return in.length + in.config.TTL*3/4 }

// leader is a role in etcd and ZooKeeper.
func leader(ctx context.Context, in injection) (*setup.Node, error) {
	i, err := in.leaderIndex(ctx)
	if err != nil {
		return nil, err
	}
	return in.Nodes[i], nil
}

func follower(ctx context.Context, in injection) (*setup.Node, error) {
	i, err := in.leaderIndex(ctx)
	if err != nil {
		return nil, err
	}
	return in.Nodes[(i+1+in.random.IntN(len(in.Nodes)-1))%len(in.Nodes)], nil
}

func (r *run) leaderIndex(ctx context.Context) (int, error) {
	if r.Etcd != nil {
		return r.Etcd.Leader(ctx)
	}
	return r.Ensemble.Leader(ctx)
}
