package redisnode

import (
	"context"
	"errors"
	"os"
	"time"

	"example.com/redlock/internal/redis/protocol"
	"example.com/redlock/internal/redis/redisnode/internal/codec"
	"example.com/redlock/internal/redis/redisnode/internal/rediserr"
	"example.com/redlock/internal/redis/redisnode/internal/resp"
)

// Listen subscribes to the node's wake-up messages for client, on a separate connection. It calls
// ready once the subscription is active, and then calls got for each message, in order. When ctx is
// done or the connection ends, Listen returns the reason. The callbacks must not block, because an
// unresponsive server would then go unnoticed.
func (n *Node) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error {
	err := n.conn.Listen(ctx, n.keyspace(keys).Channel(client), ready, func(message string) {
		// Any user who may publish can send arbitrary text to the channel.
		if wake, ok := codec.DecodeWake(client, message); ok {
			got(wake)
		}
	})
	failed := callError(err)
	if n.noteSubscribeError(err) {
		failed.Denied = true
	}
	return failed
}

// noteSubscribeError reports whether err is a refusal of SUBSCRIBE. If so, the next hello probes it again.
func (n *Node) noteSubscribeError(err error) bool {
	refused := err != nil && (rediserr.IsCommandUnavailable(err) || rediserr.IsPermanent(err))
	if refused {
		n.subscribeWasRefused.Store(true)
		if n.proxy() == noProxy { // otherwise best effort already works without SUBSCRIBE
			n.probed.Store(false)
		}
	}
	return refused
}

// Listen subscribes to channel on a separate connection, and returns when ctx is done or that connection ends.
func (c *reconn) Listen(ctx context.Context, channel string, ready func(), got func(message string)) error {
	if c.proxy() == twemproxy { // it would close the connection, which looks like an outage
		return errNoSubscribe
	}
	taskCtx, end, err := c.track(ctx)
	if err != nil {
		return err
	}
	defer end()
	conn, err := c.connectToNode(taskCtx, false)
	if err != nil {
		err = notSent(err) // a refused login says nothing about SUBSCRIBE
	} else {
		defer c.conns.remove(conn)
		conn.subscribes.Store(true)
		hungUp := context.AfterFunc(conn.lifetime, func() { conn.Close() })
		defer hungUp()
		err = c.receive(conn, channel, ready, got)
		conn.Close()
		if conn.lifetime.Err() != nil {
			err = context.Cause(conn.lifetime)
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

// receive subscribes, and returns when the subscription ends.
func (c *reconn) receive(conn *connection, channel string, ready func(), got func(message string)) error {
	if _, err := conn.Write(resp.AppendCommand(nil, []string{"SUBSCRIBE", channel})); err != nil {
		return err
	}
	for subscribed := false; ; {
		if err := c.awaitMessage(conn); err != nil {
			return err
		}
		reply, err := resp.Read(conn.r)
		if err != nil {
			return err
		}
		if refusal, ok := reply.(resp.Error); ok && !subscribed { // a later error answers PING, so the server is alive
			return refusal
		}
		// The elements are the kind, the channel, and the message or the number of subscriptions. The reply to
		// PING matches neither case below.
		message, _ := reply.([]any)
		if len(message) != 3 {
			continue
		}
		switch {
		case message[0] == "subscribe":
			subscribed = true
			ready()
		case message[0] == "message":
			if text, ok := message[2].(string); ok {
				got(text)
			}
		}
	}
}

// awaitMessage waits until a message begins to arrive. It pings a server that has been silent for too long, and
// fails if there is no answer. While commands get no answer either, the subscription is kept like a stalled pipe.
func (c *reconn) awaitMessage(conn *connection) error {
	if err := conn.awaitBytes(); !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	commandsSilent := c.watchCommands()
	if _, err := conn.Write(resp.AppendCommand(nil, []string{"PING"})); err != nil {
		return err
	}
	for {
		if err := conn.awaitBytes(); !errors.Is(err, os.ErrDeadlineExceeded) || !commandsSilent() {
			return err
		}
	}
}

// awaitBytes waits up to silenceTimeout for a message to begin, and allows the same time for the rest of it.
func (c *connection) awaitBytes() error {
	if err := c.SetReadDeadline(time.Now().Add(silenceTimeout)); err != nil {
		return err
	}
	if _, err := c.r.Peek(1); err != nil {
		return err
	}
	return c.SetReadDeadline(time.Now().Add(silenceTimeout))
}
