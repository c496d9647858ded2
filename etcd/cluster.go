package etcd

import (
	"cmp"
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// cluster sends all requests to one member, until another serves and that one does not. The round
// robin of clientv3 would send every third request to a frozen member.
type cluster struct {
	target
	members []*member
	life    context.Context
	end     context.CancelFunc
	current renewable[*link]
}

// member is one server.
type member struct {
	addr string
	conn *grpc.ClientConn
}

func newCluster(t target) (*cluster, error) {
	c := &cluster{target: t}
	c.life, c.end = context.WithCancel(context.Background())
	c.current.open = c.connect
	for _, addr := range t.addrs {
		conn, err := t.dial(addr)
		if err != nil {
			c.close()
			return nil, badOption(err.Error())
		}
		c.members = append(c.members, &member{addr, conn})
	}
	return c, nil
}

func (c *cluster) close() {
	c.end()
	for _, m := range c.members {
		_ = m.conn.Close() // fails only the second time
	}
}

// choose returns a member that serves. It waits for a favourite until lag after the first other.
func (c *cluster) choose(ctx context.Context, lag time.Duration, favourite func(context.Context, *member) bool) (best *member, err error) {
	if len(c.members) == 1 {
		return c.members[0], nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		*member
		favoured bool
		err      error
	}
	results := make(chan result, len(c.members))
	for _, m := range c.members {
		go func() {
			err := m.probe(ctx, c.prefix)
			results <- result{m, answered(err) && favourite(ctx, m), err}
		}()
	}
	for range c.members {
		switch r := <-results; {
		case r.favoured:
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
		_, err := pb.NewKVClient(m.conn).Range(clientv3.WithRequireLeader(ctx), &pb.RangeRequest{Key: []byte(prefix + "probe")})
		if err = translate(ctx, err); !errors.Is(err, rpctypes.ErrLeaderChanged) {
			return err
		}
	}
}

func (m *member) status(ctx context.Context) (*pb.StatusResponse, error) {
	return pb.NewMaintenanceClient(m.conn).Status(ctx, &pb.StatusRequest{})
}

// leads favours the leader, to which every other member would forward.
func leads(ctx context.Context, m *member) bool {
	s, err := m.status(ctx)
	return err == nil && s.Leader == s.Header.GetMemberId()
}
