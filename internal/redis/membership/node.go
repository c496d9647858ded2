package membership

import (
	"context"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Node is the part of quorum.Node whose methods block until the node answers or ctx ends. Every
// error is a *protocol.CallError.
type Node interface {
	// Name is the node's address for people and for the configuration:
	// host:port/db, without credentials.
	Name() string
	// Hello shows the node the client's configuration, and returns the node's state.
	Hello(ctx context.Context, h protocol.Hello) (protocol.HelloReply, error)
	// Call carries out operations on leases.
	Call(ctx context.Context, c *protocol.Call) (*protocol.Reply, error)
	// Watch reports credit for a quarantine, or lifts it.
	Watch(ctx context.Context, w protocol.Watch) (protocol.WatchReply, error)
	// Tokens returns the highest number that the node has counted, under any name.
	Tokens(ctx context.Context, t protocol.Tokens) (protocol.TokensReply, error)
	// Configure gives the node another configuration.
	Configure(ctx context.Context, c protocol.Configure) (protocol.ConfigureReply, error)
	// Scan returns a page of the names of leases, in an order of the node's
	// own.
	Scan(ctx context.Context, s protocol.Scan) (protocol.ScanReply, error)
	// Line returns the waiters for a name.
	Line(ctx context.Context, l protocol.Line) (protocol.LineReply, error)
	// Examine asks the node about itself, for Doctor.
	Examine(ctx context.Context, e protocol.Exam) (protocol.ExamReply, error)
}

// Timeout bounds one request to n. It is RequestTimeout, plus the time that n may need to connect.
func Timeout(n Node) time.Duration {
	if slow, ok := n.(interface{ ConnectTime() time.Duration }); ok {
		return RequestTimeout + slow.ConnectTime()
	}
	return RequestTimeout
}

// awaitsAuthenticator reports whether n cannot connect because its Authenticator has not returned yet.
func awaitsAuthenticator(n Node) bool {
	node, ok := n.(interface{ AwaitsAuthenticator() bool })
	return ok && node.AwaitsAuthenticator()
}
