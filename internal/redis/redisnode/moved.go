package redisnode

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"example.com/redlock/backend"
	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
	"example.com/redlock/internal/shared/login"
	"example.com/redlock/internal/shared/wait"
)

// A DNS name or a Service may move to another server while the old one keeps running. Open connections then stay
// with the old server, so only a new connection shows the move. Package quorum decides when to make one.

// CanCheckAddress reports whether [Node.CheckAddress] has anything to do. It has not if the next request dials anyway,
// if sentinels or a cluster name the server, or if the server shows no id. It does not block.
func (n *Node) CanCheckAddress() bool { return n.conn.currentVisit() != nil }

// CheckAddress finds out where a new connection leads. If that is another master, it ends all connections to the old
// one. An error means that it could not tell. The connections then stay, unless the address leads to several masters.
func (n *Node) CheckAddress(ctx context.Context) (moved bool, err error) {
	c := n.conn
	v, keys := c.currentVisit(), c.keys.Load()
	if v == nil || keys == nil {
		return false, nil
	}
	ctx, end, err := c.track(ctx)
	if err != nil {
		return false, callError(err)
	}
	defer end()
	if v.pipe.conn.runID == "" {
		err = compareByScript(ctx, v, *keys)
	} else {
		err = c.compareByLogin(ctx, v, *keys)
	}
	if err != nil {
		return false, callError(notSent(err))
	}
	return v.pipe.conn.abandoned.Load(), nil
}

// compareByLogin is CheckAddress for connections that learn the server's id at the login. Each of those is compared
// with the others anyway.
//
// A server that turns the connection away shows no id. It may be ours, when it is full or has a new password. But ours
// counts every connection, so if its count stands still during a second try, another server has answered.
func (c *reconn) compareByLogin(ctx context.Context, v *visit, keys protocol.Keyspace) error {
	err := c.visitAgain(ctx)
	if !wasTurnedAway(err) && !errors.Is(err, login.ErrPending) {
		return err
	}
	before := v.pipe.connectionCounts(ctx, keys)
	if before == "" {
		return err
	}
	if !c.isAnswered(ctx) || v.pipe.connectionCounts(ctx, keys) != before {
		return err
	}
	v.pipe.conn.abandoned.Store(true)
	c.conns.endIf(errServerChanged, func(*connection) bool { return true })
	return nil
}

// isAnswered reports whether a server answers a new connection. It does not log in, because an Authenticator's
// back-off repeats a refusal without connecting.
func (c *reconn) isAnswered(ctx context.Context) bool {
	conn, err := connectOnce(ctx, c.target, backend.Credentials{}, noProxy)
	if err == nil {
		conn.Close()
	}
	return err == nil || wasTurnedAway(err)
}

var errAnonymous = errors.New("the server does not show its id to a new connection")

// visitAgain makes a new connection, and closes it once it has been compared with the others.
func (c *reconn) visitAgain(ctx context.Context) error {
	conn, err := c.connectToNode(ctx, false)
	switch {
	case err == errAlsoReplica: // a replica grants nothing
		return nil
	case err != nil:
		return err
	}
	c.conns.remove(conn)
	conn.Close()
	if conn.runID == "" {
		return errAnonymous
	}
	return nil
}

// wasTurnedAway reports whether err means that a server has answered a new connection, but without its id.
func wasTurnedAway(err error) bool {
	_, replied := errors.AsType[resp.Error](err)
	return replied || err == errAnonymous
}

// connectionCounts returns how many connections the master behind p has accepted and rejected, or "" if it does not say.
func (p *pipe) connectionCounts(ctx context.Context, keys protocol.Keyspace) string {
	replies, isMaster := p.askMaster(ctx, keys, []string{"INFO", "stats"})
	if !isMaster {
		return ""
	}
	text, _ := replies[0].(string)
	info := infoFields(text)
	if accepted, rejected := info["total_connections_received"], info["rejected_connections"]; accepted != "" && rejected != "" {
		return accepted + " " + rejected
	}
	return ""
}

// probeBeforeLeaving is called before a new connection to another master ends the others. The connection for commands may
// only seem open, for example after its host has rebooted. A write then ends it with the true reason.
func (c *reconn) probeBeforeLeaving(ctx context.Context, next *connection) {
	p, keys := c.lastPipe(), c.keys.Load()
	if p == nil || keys == nil || next.isReplica || !differ(p.conn.runID, next.runID) {
		return
	}
	if _, isMaster := p.askMaster(ctx, *keys); isMaster {
		p.conn.abandoned.Store(true)
	}
}

// differ reports whether two ids are known to belong to different server processes.
func differ(a, b string) bool { return a != "" && b != "" && a != b }

// compareByScript is CheckAddress for best effort, which accepts proxies and does not refuse an address that leads to
// several masters. It leaves the server only if checkConnections new connections agree on another one, because a client
// behind a balancer would otherwise change servers at every check.
func compareByScript(ctx context.Context, v *visit, keys protocol.Keyspace) error {
	t := v.pipe.conn.target
	t.wasTwemproxy = v.pipe.conn.proxy == twemproxy
	next, err := masterAt(ctx, t, keys)
	if !differ(v.serverID, next) {
		return err
	}
	for _, count := range []int{1, checkConnections - 2} { // the first often settles it
		ids := make([]string, count)
		wait.Parallel(count, count, func(i int) { ids[i], _ = masterAt(ctx, t, keys) })
		if slices.ContainsFunc(ids, func(id string) bool { return differ(id, next) }) {
			return nil
		}
	}
	// A proxy may have taken the old connection along.
	replies, isMaster := v.pipe.askMaster(ctx, keys, codec.ReadRunID(keys.Guard()))
	if isMaster && randomID(replies[0]) == v.serverID {
		v.pipe.conn.abandoned.Store(true)
		v.pipe.end(errServerChanged)
	}
	return nil
}

// masterAt returns the id of the server that a new connection to t reaches. It is empty for a replica.
func masterAt(ctx context.Context, t target, keys protocol.Keyspace) (id string, err error) {
	conn, err := connect(ctx, t)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	replies, err := conn.roundTrip(ctx, codec.ReadRunID(keys.Guard()), conn.emptyWrite(keys))
	if err != nil {
		return "", err
	}
	if refusal, _ := replies[1].(resp.Error); isReadOnly(refusal) {
		return "", nil
	}
	return cmp.Or(conn.runID, randomID(replies[0])), nil
}

// askMaster sends commands over p itself, followed by a write that changes nothing. It returns their replies if the
// server answers, and is no replica.
func (p *pipe) askMaster(ctx context.Context, keys protocol.Keyspace, commands ...[]string) (replies []any, isMaster bool) {
	b := &commandBatch{commands: append(commands, []string{"DEL", keys.Nothing()}), guard: keys.Guard(), ended: make(chan error, 1)}
	if session, _ := p.currentSession(); !p.send(session, b) {
		return nil, false
	}
	select {
	case err := <-b.ended:
		if err != nil || isReadOnly(b.errs[len(commands)]) {
			return nil, false
		}
		return b.replies, true
	case <-ctx.Done():
		return nil, false
	}
}
