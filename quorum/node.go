package quorum

import (
	"context"

	"example.com/redlock/internal/protocol"
)

// Node is one master: redisnode has the real one, memnode one in memory. The
// operations it carries out are the project's own protocol, which is not open
// to other implementations; to bring another Redis client, implement
// redisnode.Conn.
type Node interface {
	// Name is the node's address for people and for the configuration:
	// host:port/db, without credentials.
	Name() string
	// Hello introduces the client. An error is a *protocol.CallError.
	Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error)
	// Send writes a call, and does not wait for the node. Calls reach the server in the order
	// in which they were sent, while its connection lasts. done is called once, from any
	// goroutine, perhaps before Send returns; if the node never answers, at Close at the latest.
	// done must not block, but may call Send. An error is a *protocol.CallError. c is not
	// changed, by either side.
	Send(c *protocol.Call, done func(*protocol.Reply, error))
	// Call is Send for a caller that waits for the reply, up to ctx.
	Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error)
	// Watch takes a client's part in ending a quarantine. An error is a
	// *protocol.CallError.
	Watch(ctx context.Context, w protocol.Watch) (protocol.WatchReply, error)
	// Tokens asks for the largest number given out. An error is a
	// *protocol.CallError.
	Tokens(ctx context.Context, t protocol.Tokens) (protocol.TokensReply, error)
	// Configure gives the node another configuration. An error is a
	// *protocol.CallError.
	Configure(ctx context.Context, c protocol.Configure) (protocol.ConfigureReply, error)
	// Scan returns a page of the names of leases, in an order of the node's
	// own. An error is a *protocol.CallError.
	Scan(ctx context.Context, s protocol.Scan) (protocol.ScanReply, error)
	// Line tells who waits for a name. An error is a *protocol.CallError.
	Line(ctx context.Context, l protocol.Line) (protocol.LineReply, error)
	// Examine asks the node about itself, for Doctor. An error is a
	// *protocol.CallError.
	Examine(ctx context.Context, e protocol.Exam) (protocol.ExamReply, error)
	// Listen subscribes to the wakes of client, on a
	// connection of its own. It calls ready once the node has acknowledged that, and
	// got for each wake, in order. It returns when ctx or the connection ends.
	Listen(ctx context.Context, keys protocol.Keyspace, client string, ready func(), got func(protocol.Wake)) error
	// Close gives up the connection. Calls under way fail.
	Close() error
}
