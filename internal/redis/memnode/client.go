package memnode

import (
	"context"
	"slices"

	"example.com/redlock/internal/redis/protocol"
)

// Client is one connection to a [Node]. Closing it does not affect the node's other clients.
type Client struct {
	local
	node  *Node
	name  string
	hooks []Hook
	conn  *connection
	life  context.Context
	end   context.CancelFunc
}

// Client returns a new connection to the node, so that several Lockers can share the node.
func (n *Node) Client() *Client {
	c := &Client{node: n, name: n.name, conn: &connection{}}
	c.life, c.end = context.WithCancel(context.Background())
	return c
}

// Named returns the same connection under another name, to simulate a server with two addresses.
func (c *Client) Named(name string) *Client {
	named := *c
	named.name = name
	return &named
}

// Name returns the node's name, or the name passed to [Client.Named].
func (c *Client) Name() string { return c.name }

// Hello introduces the client to the node.
func (c *Client) Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error) {
	return through(ctx, c, Hello, c.node.Hello, h)
}

// Watch reports how long clients have observed the node's quarantine, and may end the quarantine.
func (c *Client) Watch(ctx context.Context, w protocol.Watch) (protocol.WatchReply, error) {
	return through(ctx, c, Watch, c.node.Watch, w)
}

// Tokens returns the largest token number that the node has issued.
func (c *Client) Tokens(ctx context.Context, t protocol.Tokens) (protocol.TokensReply, error) {
	return through(ctx, c, Tokens, c.node.Tokens, t)
}

// Configure changes the configuration stored on the node.
func (c *Client) Configure(ctx context.Context, conf protocol.Configure) (protocol.ConfigureReply, error) {
	return through(ctx, c, Configure, c.node.Configure, conf)
}

// Send writes a call on this connection: see Node.Send.
func (c *Client) Send(call *protocol.Call, done func(*protocol.Reply, error)) {
	if len(c.hooks) == 0 || c.life.Err() != nil {
		c.node.sendOn(c.conn, call, done)
		return
	}
	arrive := func(r Request) {
		c.node.sendOn(c.conn, r.Body.(*protocol.Call), func(reply *protocol.Reply, err error) { r.Answer(reply, err) })
	}
	// A hook may keep the request, or pass it on once more, after the caller has used call again.
	sent := *call
	sent.Ops = slices.Clone(call.Ops)
	start(c.life, Request{Kind: Send, Body: &sent, hooks: c.hooks, arrive: arrive}, done)
}

// Call sends a call and waits for the reply.
func (c *Client) Call(ctx context.Context, call *protocol.Call) (*protocol.Reply, error) {
	return through(ctx, c, Call, c.node.Call, call)
}

// Scan returns one page of lock names.
func (c *Client) Scan(ctx context.Context, s protocol.Scan) (protocol.ScanReply, error) {
	return through(ctx, c, Scan, c.node.Scan, s)
}

// Queue returns the queue of a lock.
func (c *Client) Queue(ctx context.Context, q protocol.Queue) (protocol.QueueReply, error) {
	return through(ctx, c, Queue, c.node.Queue, q)
}

// Examine asks the node about itself.
func (c *Client) Examine(ctx context.Context, e protocol.Exam) (protocol.ExamReply, error) {
	return through(ctx, c, Examine, c.node.Examine, e)
}

// Listen subscribes to the node's wake-up messages for client. See [Node.Listen].
func (c *Client) Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error {
	_, err := through(ctx, c, Listen, func(ctx context.Context, s Subscription) (any, error) {
		return nil, c.node.Listen(ctx, keys, client, s.Ready, s.Got)
	}, Subscription{ready, got})
	return err
}

// Close fails this client's calls in flight. The node still executes the calls that were already
// sent.
func (c *Client) Close() error {
	c.end()
	c.node.closeConnection(c.conn)
	return nil
}

// through asks the node through the hooks, and gives up when the connection is closed.
func through[Q, R any](ctx context.Context, c *Client, kind Kind, ask func(context.Context, Q) (R, error), question Q) (reply R, err error) {
	if c.life.Err() != nil {
		return reply, ErrClosed
	}
	ctx, stop := c.whileOpen(ctx)
	defer stop()
	if len(c.hooks) == 0 || ctx.Err() != nil {
		return ask(ctx, question)
	}
	arrive := func(r Request) { r.Answer(ask(ctx, r.Body.(Q))) }
	answered := make(chan struct{})
	start(ctx, Request{Kind: kind, Body: question, hooks: c.hooks, arrive: arrive}, func(r R, e error) {
		reply = r
		err = e
		close(answered)
	})
	<-answered
	return reply, err
}

// whileOpen returns a child of ctx that ends when the client is closed.
func (c *Client) whileOpen(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(c.life, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}
