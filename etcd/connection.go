package etcd

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"

	"example.com/redlock/internal/shared/wait"
)

// pingHeadStart is how long a silent connection has to answer a ping before a new one is opened.
const pingHeadStart = 50 * time.Millisecond

// connection is a driver.Watched connection to a member. gRPC reconnects by itself after an error, but takes
// 15 s or more to notice silence. So a connection that is dead is replaced as a whole.
type connection struct {
	*grpc.ClientConn
	cluster *cluster
	member  *member
	// lifeCtx ends when the connection is replaced, or with the cluster. That closes it, and ends its links.
	lifeCtx  context.Context
	end      context.CancelFunc
	received atomic.Uint64
}

// newConnection creates a connection to m without contacting it.
func (c *cluster) newConnection(m *member) (conn *connection, err error) {
	conn = &connection{cluster: c, member: m}
	conn.ClientConn, err = c.dial(m, conn.intercept, func() { conn.received.Add(1) })
	if err != nil {
		return nil, err
	}
	conn.lifeCtx, conn.end = context.WithCancel(c.lifeCtx)
	context.AfterFunc(conn.lifeCtx, conn.close)
	return conn, nil
}

// close ends the links first, so that their requests know why they fail.
func (c *connection) close() {
	c.end()
	_ = c.Close() // fails only the second time
}

// unwatched marks a request that bypasses the watchdog.
type unwatched struct{ grpc.EmptyCallOption }

// intercept sends every request that is not a stream. It lifts gRPC's limit on the size of answers, because a queue can
// be arbitrarily long.
func (c *connection) intercept(ctx context.Context, method string, request, reply any, conn *grpc.ClientConn,
	invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if !slices.Contains(options, grpc.CallOption(unwatched{})) {
		defer c.expectAnswer()()
	}
	err := invoke(ctx, method, request, reply, conn, append(slices.Clip(options), grpc.MaxCallRecvMsgSize(math.MaxInt32))...)
	if !cameFromServer(err) {
		return c.hintAtScheme(err)
	}
	c.received.Add(1)
	c.member.hasAnswered.Store(true)
	return err
}

// expectAnswer watches the connection until stop is called. gRPC has its own timeout for one that is still being made.
func (c *connection) expectAnswer() (stop func()) {
	if c.GetState() != connectivity.Ready {
		return func() {}
	}
	return c.member.watchdog.Watch(c.lifeCtx, c)
}

// cameFromServer reports whether the outcome of a request proves that its connection works. An error from the server
// proves that too.
func cameFromServer(err error) bool {
	s, fromGRPC := status.FromError(err)
	return fromGRPC && !slices.Contains([]codes.Code{codes.Unavailable, codes.Canceled, codes.DeadlineExceeded}, s.Code())
}

func (c *connection) Received() uint64 { return c.received.Load() }

// Check pings both this connection and a new one. The overdue request proves nothing, because it may be waiting for
// the disk or an election.
func (c *connection) Check(ctx context.Context, staysSilent func() bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		c.ping(ctx)
	}()
	if !wait.Sleep(ctx, pingHeadStart) {
		return
	}
	fresh, err := c.cluster.newConnection(c.member)
	if err != nil {
		return
	}
	if fresh.ping(ctx) && staysSilent() {
		c.member.connection.Store(fresh)
		c.close()
		return
	}
	fresh.close()
}

// ping reports whether the member answers a request that needs no other member.
func (c *connection) ping(ctx context.Context) bool {
	_, err := pb.NewMaintenanceClient(c.ClientConn).Status(ctx, &pb.StatusRequest{}, unwatched{})
	return cameFromServer(err)
}
