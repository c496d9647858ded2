package membership

import (
	"context"
	"time"

	"example.com/redlock/internal/redis/protocol"
)

// Node is the part of quorum.Node whose requests block until the node answers or ctx ends. Every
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
	// Queue returns the waiters for a name.
	Queue(ctx context.Context, q protocol.Queue) (protocol.QueueReply, error)
	// Examine asks the node about itself, for Doctor.
	Examine(ctx context.Context, e protocol.Exam) (protocol.ExamReply, error)
	// ConnectTime is how much longer a request may take if it has to connect first.
	ConnectTime() time.Duration
	// AwaitsAuthenticator reports whether the node cannot connect because its Authenticator has not returned yet.
	AwaitsAuthenticator() bool
}

// Timeout bounds one request to n, including the time that n may need to connect.
func Timeout(n Node) time.Duration { return RequestTimeout + n.ConnectTime() }
