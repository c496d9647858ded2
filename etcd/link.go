package etcd

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const (
	// connectLimit bounds the search for a member, and the login.
	connectLimit = 4 * time.Second
	// leaderLag is how much later than another member the leader may answer, and still be chosen.
	leaderLag = 50 * time.Millisecond
	// doubtAfter is how long a request takes before the members are compared. The present one is
	// left if it answers so much later than another.
	doubtAfter = 400 * time.Millisecond
	// doubtEvery is how often they are compared anyway: a watch on a frozen member is just silent.
	doubtEvery = 5 * time.Second
)

// link is the use of one member under one login. Its end cuts off its requests and streams.
type link struct {
	*member
	life    context.Context
	end     context.CancelFunc
	token   string
	kv      clientv3.KV
	leases  pb.LeaseClient
	watches renewable[*watchStream]
	doubted atomic.Bool
	// loggedOut keeps new requests away. Those under way still hear their own answers.
	loggedOut atomic.Bool
}

func (l *link) ended() bool { return l.loggedOut.Load() || l.life.Err() != nil }

func (c *cluster) connect() (*link, error) {
	ctx, cancel := context.WithTimeout(c.life, connectLimit)
	defer cancel()
	m, err := c.choose(ctx, leaderLag, leads)
	if err != nil {
		return nil, err
	}
	l, err := c.login(ctx, m)
	if err != nil {
		return nil, err
	}
	if err := c.admit(ctx, l); err != nil {
		l.end()
		return nil, err
	}
	return l, nil
}

// authenticate returns the token of a new login, or nothing if none is needed.
func (c *cluster) authenticate(ctx context.Context, m *member) (string, error) {
	password, has := c.user.Password()
	if !has {
		return "", nil
	}
	login, err := pb.NewAuthClient(m.conn).Authenticate(ctx, &pb.AuthenticateRequest{Name: c.user.Username(), Password: password})
	err = translate(ctx, err)
	if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return "", nil
	}
	m.noteCluster(login.GetHeader())
	return login.GetToken(), err
}

func (c *cluster) login(ctx context.Context, m *member) (*link, error) {
	token, err := c.authenticate(ctx, m)
	if err != nil {
		return nil, err
	}
	l := &link{member: m, token: token, leases: pb.NewLeaseClient(m.conn)}
	l.kv = clientv3.NewKVFromKVClient(pb.NewKVClient(unlimited{m.conn}), nil)
	l.life, l.end = context.WithCancel(c.life)
	l.watches.open = l.openWatches
	go c.patrol(l)
	return l, nil
}

func (c *cluster) patrol(l *link) {
	for {
		select {
		case <-time.After(doubtEvery):
			c.doubt(l)
			c.survey(l)
		case <-l.life.Done():
			return
		}
	}
}

// unlimited is a connection whose answers may be as long as a line is.
type unlimited struct{ *grpc.ClientConn }

func (u unlimited) Invoke(ctx context.Context, method string, request, reply any, _ ...grpc.CallOption) error {
	return u.ClientConn.Invoke(ctx, method, request, reply, grpc.MaxCallRecvMsgSize(math.MaxInt32))
}

// sign adds a login to the requests under ctx.
func sign(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
}

func (l *link) sign(ctx context.Context) context.Context { return sign(ctx, l.token) }

// ask is send, unless the addresses are known to be of several clusters.
func ask[T any](ctx context.Context, c *cluster, request func(context.Context, *link) (T, error)) (T, error) {
	return send(ctx, c, func(ctx context.Context, l *link) (none T, err error) {
		if err := c.census.refusal(); err != nil {
			return none, err
		}
		return request(ctx, l)
	})
}

// send sends a request over the current link. It repeats only what was refused for an old login.
func send[T any](ctx context.Context, c *cluster, request func(context.Context, *link) (T, error)) (answer T, err error) {
	for range 2 {
		var l *link
		if l, err = c.current.get(ctx); err != nil {
			break
		}
		linked, cut := context.WithCancel(l.life)
		stop, doubt := context.AfterFunc(ctx, cut), time.AfterFunc(doubtAfter, func() { c.doubt(l) })
		answer, err = request(l.sign(linked), l)
		stop()
		cut()
		doubt.Stop()
		switch err = translate(ctx, err); {
		case isAny(err, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty):
			if !l.loggedOut.Swap(true) {
				time.AfterFunc(connectLimit, l.end)
			}
			continue
		case answered(err):
		case l.ended():
			err = errLeft
		default:
			go c.doubt(l)
		}
		break
	}
	return answer, err
}

// doubt ends a link if another member serves, and its own does not.
func (c *cluster) doubt(l *link) {
	if l.doubted.Swap(true) {
		return
	}
	defer l.doubted.Store(false)
	ctx, cancel := context.WithTimeout(l.life, connectLimit)
	defer cancel()
	m, err := c.choose(ctx, doubtAfter, func(_ context.Context, m *member) bool { return m == l.member })
	if err == nil && m != l.member {
		l.end()
	}
}

// do sends one operation on keys.
func (c *cluster) do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	return ask(ctx, c, func(ctx context.Context, l *link) (clientv3.OpResponse, error) { return l.kv.Do(ctx, op) })
}

// doIf carries op out if all conditions hold, and reports whether they did.
func (c *cluster) doIf(ctx context.Context, op clientv3.Op, conditions ...clientv3.Cmp) (bool, error) {
	answer, err := c.do(ctx, clientv3.OpTxn(conditions, []clientv3.Op{op}, nil))
	return err == nil && answer.Txn().Succeeded, err
}
