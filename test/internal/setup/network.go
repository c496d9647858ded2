package setup

import (
	"context"
	"errors"
	"slices"

	"example.com/redlock/internal/testkit/netns"
	"example.com/redlock/internal/testkit/redisserver"
)

// StartRedisOnHosts is StartRedis in a network with a host for each server. It needs root.
func StartRedisOnHosts(ctx context.Context, n int) (*Setup, error) {
	return inNetwork(func(network *netns.Network) (*Setup, error) {
		s := &Setup{Store: Redis}
		for range n {
			host, err := network.AddHost()
			if err == nil {
				err = s.addRedis(ctx, redisserver.Options{Host: host})
			}
			if err != nil {
				return nil, errors.Join(err, s.Stop())
			}
		}
		return s, nil
	})
}

// StartSentinelOnHosts is StartSentinel in a network with a host for each server. It needs root.
func StartSentinelOnHosts(ctx context.Context, o redisserver.SentinelOptions) (*Setup, error) {
	return inNetwork(func(network *netns.Network) (*Setup, error) {
		o.Network = network
		return StartSentinel(ctx, o)
	})
}

// StartClusterOnHosts is StartCluster in a network with a host for each server. It needs root.
func StartClusterOnHosts(ctx context.Context, o redisserver.ClusterOptions) (*Setup, error) {
	return inNetwork(func(network *netns.Network) (*Setup, error) {
		o.Network = network
		return StartCluster(ctx, o)
	})
}

// inNetwork starts a set-up in a new network, which ends with the set-up.
func inNetwork(start func(*netns.Network) (*Setup, error)) (*Setup, error) {
	network, err := netns.New()
	if err != nil {
		return nil, err
	}
	operator, err := network.AddHost()
	if err != nil {
		return nil, errors.Join(err, network.Close())
	}
	s, err := start(network)
	if err != nil {
		return nil, errors.Join(err, network.Close())
	}
	s.Network = network
	s.Operator = operator
	s.stops = slices.Insert(s.stops, 0, network.Close)
	return s, nil
}
