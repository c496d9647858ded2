package main

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/testkit/netns"
	"example.com/redlock/test/internal/stage"
)

// These faults are real partitions, for a set-up whose servers and clients have hosts of their own.
var (
	isolated = partition("isolated", injection.longer, func(in injection) (func() error, error) {
		return in.Isolate(in.host())
	})
	cutFromClient = partition("cut off from a client", injection.longer, func(in injection) (func() error, error) {
		return in.Network.Cut([]*netns.Host{in.host()}, []*netns.Host{in.client.Host()})
	})
	// All clients still reach both the old master and its successor.
	cutFromServers = partition("cut off from the servers", injection.pastFailover, injection.cutFromServers)

	isolatedWithClient = partition("isolated with a client", injection.pastFailover, func(in injection) (func() error, error) {
		side := []*netns.Host{in.host(), in.client.Host()}
		if in.Sentinel != nil {
			side = append(side, pick(in.random, in.Sentinel.Sentinels()).Host())
		}
		return in.Isolate(side...)
	})
	splitAtRandom = partition("network split at random", injection.pastFailover, func(in injection) (func() error, error) {
		hosts := shuffled(in.random, in.Hosts())
		return in.Isolate(hosts[:len(hosts)/2]...)
	})
)

// These are for a master in a Cluster.
var (
	takenOver = fault{label: "cut off and taken over", apply: func(ctx context.Context, in injection) error {
		replica, err := in.replicaOf(ctx, in.node)
		if err != nil {
			return err
		}
		return in.whileCutFromServers(ctx, func() error {
			_, err := replica.Redis.Do(ctx, "CLUSTER", "FAILOVER", "TAKEOVER")
			return err
		})
	}}
	restartedCutOff = fault{label: "killed and restarted cut off", apply: func(ctx context.Context, in injection) error {
		return in.whileCutFromServers(ctx, func() error { return killed.apply(ctx, in) })
	}}
)

// partition returns a fault that makes a cut, and heals it after some time.
func partition(label string, length func(injection) time.Duration, cut func(injection) (heal func() error, err error)) fault {
	return fault{label: label, apply: func(ctx context.Context, in injection) error {
		heal, err := cut(in)
		if err != nil {
			return err
		}
		stage.Sleep(ctx, length(in))
		return heal()
	}}
}

// pastFailover is the length of a fault that mostly outlasts a failover and the new master's quarantine.
func (in injection) pastFailover() time.Duration { return in.length + 3*in.config.MaxTTL }

func (in injection) host() *netns.Host { return in.node.Redis.Host() }

func (in injection) cutFromServers() (heal func() error, err error) {
	var others []*netns.Host
	for _, n := range in.Nodes {
		if n != in.node {
			others = append(others, n.Redis.Host())
		}
	}
	return in.Network.Cut([]*netns.Host{in.host()}, others)
}

// whileCutFromServers is the fault cutFromServers with another that follows the cut at once.
func (in injection) whileCutFromServers(ctx context.Context, do func() error) error {
	heal, err := in.cutFromServers()
	if err != nil {
		return err
	}
	if err := do(); err != nil {
		return errors.Join(err, heal())
	}
	stage.Sleep(ctx, in.pastFailover())
	return heal()
}
