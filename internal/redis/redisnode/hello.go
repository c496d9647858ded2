package redisnode

import (
	"context"
	"errors"
	"time"

	"example.com/redlock/internal/redis/guard"
	"example.com/redlock/internal/redis/protocol"
)

// Hello introduces the client to the node. It fails if the server or the user lacks a command that locks need.
func (n *Node) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	alsoReplica, err := n.prepare(ctx, h)
	if err != nil {
		return protocol.HelloReply{}, err
	}
	c := n.conn
	c.keys.Store(new(n.keyspace(h.Keys)))
	idle := c.openPipe()
	if h.Urgent {
		c.target.urgent.Add(1)
		defer c.target.urgent.Add(-1)
	}
	r, err := n.hello(ctx, h)
	// An idle connection may have been reset, or may lead to a master that has become a replica. Try a new
	// connection before reporting either to the caller.
	wasReset := err != nil && ctx.Err() == nil && idle != nil && idle.wasReset()
	if wasReset || err == nil && r.Role != "master" {
		r, err = n.hello(ctx, h)
	}
	if !h.BestEffort && n.proxy() != noProxy { // only another login can find that the proxy is gone
		c.hangUp()
	}
	if err == nil && r.Role != "master" && r.Placement != protocol.AtAddress {
		return protocol.HelloReply{}, &protocol.CallError{Err: errStillNamed}
	}
	if err == nil {
		r.Connection, err = c.pin(n.keyspace(h.Keys))
	}
	if pinned, ok := r.Connection.(pinnedConn); ok && pinned.pipe.conn.runID == "" { // the login has shown no id
		c.arrive(ctx, pinned.pipe, r.ServerID)
	}
	r.Displaced = c.visits.displaced(h)
	r.AlsoReplica = alsoReplica
	return r, err
}

// errStillNamed is an outage: sentinels take most of a minute to notice a failover that they have not led.
var errStillNamed = errors.New("the server that is named as the master is a replica: a failover may be under way")

func (n *Node) hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	store := n.store(ctx, h.Keys)
	store.bestEffort = h.BestEffort
	store.check = n.beginCommandCheck(ctx, store.keys, h.BestEffort)
	if h.CheckWrites {
		store.check.addWriteProbe()
	}
	r, err := guard.Hello(store, h)
	n.helloFailed.Store(err != nil)
	if err != nil {
		return r, err
	}
	n.wrongMode.Store(nil)
	r.Placement = n.placement()
	r.Tag = store.keys.Tag
	r.WriteRefusal = store.writeRefusal
	r.ServerIDDenied = store.serverIDDenied
	if r.Role != "master" { // its address may lead to the new master by now
		n.conn.hangUp()
	}
	if n.sentinels != nil {
		r.PromotedAgo = n.sentinels.promotedAgo()
	}
	// A server logs each refusal of CONFIG, so it is asked only if the length of a quarantine matters.
	if n.slot != nil && !h.BestEffort && r.Standing != protocol.StandingOK {
		r.ClusterTimeout, err = n.clusterTimeout(ctx)
	}
	return r, err
}

// prepare rejects a checked client on a best-effort node, and takes the steps that come before a hello.
func (n *Node) prepare(ctx context.Context, h protocol.Hello) (alsoReplica bool, err error) {
	declares := h.Intent == protocol.IntentDeclareNew || h.Intent == protocol.IntentRestore
	switch {
	case n.conn.target.bestEffort && !h.BestEffort:
		return false, &protocol.CallError{Misplaced: errOnlyBestEffort.Error(), Err: errOnlyBestEffort}
	case n.sentinels != nil:
		n.sentinels.adjustPollInterval(time.Duration(h.Conf.MaxTTL) * time.Millisecond)
	case declares, h.Survey:
		alsoReplica, err = n.checkOneServer(ctx)
		if err != nil && (declares || errors.Is(err, errSeveralServers)) { // a warning is not worth a failure
			return false, n.explainMode(ctx, callError(notSent(err)))
		}
	}
	return alsoReplica, nil
}

var errOnlyBestEffort = errors.New("the server was opened for best effort, but the client is in checked mode")

func (n *Node) store(ctx context.Context, keys protocol.Keyspace) *guardStore {
	return &guardStore{ctx: ctx, node: n, keys: n.keyspace(keys), check: new(commandCheck)}
}

// Watch reports how long clients have observed the node's quarantine, and may end the quarantine.
func (n *Node) Watch(ctx context.Context, w protocol.Watch) (protocol.WatchReply, error) {
	s := n.store(ctx, w.Keys)
	if w.Unrestored {
		// A server that withholds its statistics must still leave its quarantine.
		reply, _ := n.conn.doAt(ctx, s.keys.Guard(), "INFO", "commandstats")
		s.flushed = mayHaveFlushed(reply)
	}
	return guard.Watch(s, w)
}

// Tokens returns the largest token number that the node has issued.
func (n *Node) Tokens(ctx context.Context, t protocol.Tokens) (protocol.TokensReply, error) {
	return guard.Tokens(n.store(ctx, t.Keys), t)
}

// Configure changes the configuration stored on the node.
func (n *Node) Configure(ctx context.Context, c protocol.Configure) (protocol.ConfigureReply, error) {
	return guard.Configure(n.store(ctx, c.Keys), c)
}
