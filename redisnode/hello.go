package redisnode

import (
	"context"

	"example.com/redlock/internal/guard"
	"example.com/redlock/internal/protocol"
)

// Hello introduces the client to the node. It fails if the user lacks a right that locks need.
func (n *Node) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	if h.Intent == protocol.Declare {
		if err := n.survey(ctx); err != nil {
			return protocol.HelloReply{}, callError(notSent(err))
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return guard.Hello(&guardStore{ctx: ctx, node: n, keys: h.Keys, trial: n.beginTrial(ctx, h.Keys)}, h)
}

// Watch says how long the node's quarantine has been watched, and may end it.
func (n *Node) Watch(ctx context.Context, w protocol.Watch) (protocol.WatchReply, error) {
	return guard.Watch(&guardStore{ctx: ctx, node: n, keys: w.Keys}, w)
}

// Tokens asks for the largest number given out.
func (n *Node) Tokens(ctx context.Context, t protocol.Tokens) (protocol.TokensReply, error) {
	return guard.Tokens(&guardStore{ctx: ctx, node: n, keys: t.Keys}, t)
}

// Configure gives the node another configuration.
func (n *Node) Configure(ctx context.Context, c protocol.Configure) (protocol.ConfigureReply, error) {
	return guard.Configure(&guardStore{ctx: ctx, node: n, keys: c.Keys}, c)
}
