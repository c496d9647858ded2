package etcd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"example.com/redlock/internal/driver"
	"example.com/redlock/internal/shared/lockerr"
	"example.com/redlock/internal/shared/netdial"
	"example.com/redlock/internal/shared/wait"
)

// cluster sends all requests to one member, and switches only if that member fails while another works. The round
// robin of clientv3 would send every third request to a frozen member.
type cluster struct {
	target
	members    []*member
	dialer     netdial.Dialer
	lifeCtx    context.Context
	end        context.CancelFunc
	current    lazy[*link]
	membership membership
	redials    redials
	// abandoned is the member that a failover has left, until the next attempt to connect. A leader that keeps dropping
	// connections still answers some probes, and would otherwise be chosen again and again.
	abandoned atomic.Pointer[member]
}

// member is one server.
type member struct {
	endpoint
	// connection is the current connection. Only a check by watchdog replaces it.
	connection atomic.Pointer[connection]
	watchdog   driver.Watchdog
	dials      *dialLimit
	// clusterID is the id that the server has reported last, or 0.
	clusterID atomic.Uint64
	// hasAnswered is set by the first answer on any connection, which proves that both sides agree about TLS.
	hasAnswered atomic.Bool
}

// clientConn returns the current connection, for etcd's generated clients.
func (m *member) clientConn() *grpc.ClientConn { return m.connection.Load().ClientConn }

func (m *member) recordClusterID(h *pb.ResponseHeader) {
	if id := h.GetClusterId(); id != 0 {
		m.clusterID.Store(id)
	}
}

// differs reports whether two servers are known to have different cluster ids.
func (m *member) differs(other *member) bool {
	ours, theirs := m.clusterID.Load(), other.clusterID.Load()
	return ours != theirs && ours != 0 && theirs != 0
}

func newCluster(t target) (*cluster, error) {
	c := &cluster{target: t}
	c.lifeCtx, c.end = context.WithCancel(context.Background())
	c.current.open = c.connect
	c.membership.verified = make(map[*member]bool)
	c.membership.separate = make(map[*member]*separateError)
	for _, e := range t.endpoints {
		m := &member{endpoint: e, dials: newDialLimit()}
		conn, err := c.newConnection(m)
		if err != nil {
			c.close()
			return nil, lockerr.BadOption("etcd: %v", err)
		}
		m.connection.Store(conn)
		c.members = append(c.members, m)
	}
	return c, nil
}

func (c *cluster) close() {
	c.end()
	for _, m := range c.members {
		m.connection.Load().close()
	}
}

// choose returns a working member, if possible one that prefer accepts. Once any other member has answered, it waits
// at most lag for a preferred member. lastResort, which may be nil, is asked slowRequest later than the others.
func (c *cluster) choose(ctx context.Context, lastResort *member, lag time.Duration,
	prefer func(context.Context, *member) bool) (best *member, err error) {
	members := slices.DeleteFunc(slices.Clone(c.members), c.membership.isSeparate)
	if len(members) == 0 { // concurrent comparisons from two links have excluded each other's members
		members = c.members
	}
	if len(members) == 1 {
		return members[0], nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		*member
		preferred bool
		err       error
	}
	results := make(chan result, len(members))
	for _, m := range members {
		go func() {
			if m == lastResort && !wait.Sleep(ctx, slowRequest) {
				results <- result{member: m, err: ctx.Err()}
				return
			}
			err := m.probe(ctx, c.prefix)
			results <- result{m, answered(err) && prefer(ctx, m), err}
		}()
	}
	for range members {
		switch r := <-results; {
		case r.preferred:
			return r.member, nil
		case !answered(r.err):
			err = cmp.Or(err, r.err)
			// A frozen member must not keep the others from being asked again.
			defer time.AfterFunc(time.Second, cancel).Stop()
		case best == nil:
			best = r.member
			defer time.AfterFunc(lag, cancel).Stop()
		}
	}
	if best == nil {
		return nil, err
	}
	return best, nil
}

// probe reads linearizably, which only a member with a majority behind it can.
func (m *member) probe(ctx context.Context, prefix string) error {
	for {
		answer, err := pb.NewKVClient(m.clientConn()).Range(clientv3.WithRequireLeader(ctx), &pb.RangeRequest{Key: []byte(prefix + "probe")})
		m.recordClusterID(answer.GetHeader())
		err = translate(ctx, err)
		if !errors.Is(err, rpctypes.ErrLeaderChanged) {
			return err
		}
	}
}

func (m *member) status(ctx context.Context) (*pb.StatusResponse, error) {
	return pb.NewMaintenanceClient(m.clientConn()).Status(ctx, &pb.StatusRequest{})
}

// isLeader is the preference for new links, because every other member would forward requests to the leader.
func isLeader(ctx context.Context, m *member) bool {
	s, err := m.status(ctx)
	return err == nil && s.Leader == s.Header.GetMemberId()
}
