package etcd

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"example.com/redlock/backend"
)

const (
	// connectTimeout bounds each step of connecting: the search for a member, one login, and the comparison of addresses.
	connectTimeout = 4 * time.Second
	// leaderLag is how much later than another member the leader may answer, and still be chosen.
	leaderLag = 50 * time.Millisecond
	// slowRequest is how long a request may take before all members are probed. The present member is abandoned if it
	// answers this much later than another, and answers nothing else meanwhile.
	slowRequest = 400 * time.Millisecond
	// maxBusyTime is how long a member may lag while it still answers. A burst of our own requests ends within this
	// time, whereas a slow disk or network does not.
	maxBusyTime = 30 * time.Second
	// failoverWait is how long a failed request waits for the decision on whether to leave its member.
	failoverWait = 2 * time.Second
	// monitorInterval is how often the members are probed anyway, because a watch on a frozen member is just silent.
	monitorInterval = 5 * time.Second
)

// link is a session with one member under one login. Ending it cancels its requests and streams.
type link struct {
	*member
	// conn was the member's connection at the login. The link ends with it.
	conn    *connection
	lifeCtx context.Context
	end     context.CancelFunc
	// as is the identity that the member has accepted, and token is the result.
	as      identity
	token   string
	kv      clientv3.KV
	leases  pb.LeaseClient
	watches lazy[*watchStream]
	// served counts the answers that needed a majority of the members.
	served atomic.Uint64
	// loggedOut stops new requests from using the link. Requests in flight still get their answers.
	loggedOut atomic.Bool
	// checkingToken is set while checkToken runs.
	checkingToken atomic.Bool

	mu sync.Mutex // guards checked
	// checked is closed when the running check of the member ends. It is nil if none runs.
	checked chan struct{}
}

func (l *link) ended() bool { return l.loggedOut.Load() || l.lifeCtx.Err() != nil }

func (c *cluster) connect() (*link, error) {
	ctx, cancel := context.WithTimeout(c.lifeCtx, connectTimeout)
	defer cancel()
	m, err := c.choose(ctx, c.abandoned.Swap(nil), leaderLag, isLeader)
	if err != nil {
		return nil, err
	}
	l, err := c.login(m)
	if err != nil {
		return nil, err
	}
	ctx, cancel = context.WithTimeout(c.lifeCtx, connectTimeout) // the Authenticator may have taken long
	defer cancel()
	if err := c.verifyAddresses(ctx, l); err != nil {
		l.end()
		return nil, err
	}
	return l, nil
}

// authenticate returns the token of a new login, or "" if none is needed.
func (m *member) authenticate(ctx context.Context, as identity) (string, error) {
	if as.token != "" || as.User == "" || as.Password == "" {
		return as.token, nil
	}
	login, err := pb.NewAuthClient(m.clientConn()).Authenticate(ctx, &pb.AuthenticateRequest{Name: as.User, Password: as.Password})
	err = translate(ctx, err)
	if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return "", nil
	}
	m.recordClusterID(login.GetHeader())
	return login.GetToken(), err
}

func isRefusal(err error) bool { return errors.Is(err, rpctypes.ErrAuthFailed) }

func (c *cluster) login(m *member) (*link, error) {
	as, login := c.identity, c.target.login
	login.Credentials = as.Credentials
	var token string
	err := c.config.LogIn(c.lifeCtx, login, isRefusal, func(credentials backend.Credentials) (err error) {
		ctx, cancel := context.WithTimeout(c.lifeCtx, connectTimeout)
		defer cancel()
		as.Credentials = credentials
		token, err = m.authenticate(ctx, as)
		return err
	})
	if err != nil {
		return nil, err
	}
	conn := m.connection.Load()
	l := &link{member: m, conn: conn, as: as, token: token, leases: pb.NewLeaseClient(conn.ClientConn)}
	l.kv = clientv3.NewKVFromKVClient(pb.NewKVClient(conn.ClientConn), nil)
	l.lifeCtx, l.end = context.WithCancel(conn.lifeCtx)
	l.watches.open = l.openWatches
	go c.monitor(l)
	return l, nil
}

// monitor checks the member of l and the other addresses at intervals, until l ends.
func (c *cluster) monitor(l *link) {
	for {
		select {
		case <-time.After(monitorInterval):
			<-c.failOverIfNeeded(l)
			c.compareAll(l)
		case <-l.lifeCtx.Done():
			return
		}
	}
}

// withToken adds a login to the requests under ctx.
func withToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
}

func (l *link) withToken(ctx context.Context) context.Context { return withToken(ctx, l.token) }

// sendIfOneCluster is like send, but fails if the addresses are known to belong to different clusters.
func sendIfOneCluster[T any](ctx context.Context, c *cluster, request func(context.Context, *link) (T, error)) (T, error) {
	return send(ctx, c, func(ctx context.Context, l *link) (none T, err error) {
		if err := c.membership.conflict(); err != nil {
			return none, err
		}
		return request(ctx, l)
	})
}

// send sends a request over the current link. It repeats the request only if it was refused for an
// old login, and only once.
func send[T any](ctx context.Context, c *cluster, request func(context.Context, *link) (T, error)) (answer T, err error) {
	for range 2 {
		var l *link
		l, err = c.currentLink(ctx)
		if err != nil {
			return answer, err
		}
		answer, err = sendOn(ctx, c, l, request)
		switch {
		case isAny(err, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty):
			l.logOut()
		case answered(err):
			return answer, err
		case l.ended():
			return answer, errMemberAbandoned
		case isAny(err, rpctypes.ErrTooManyOps, rpctypes.ErrTooManyRequests): // the member is alive
			c.failOverIfNeeded(l)
			return answer, err
		default:
			if ctx.Err() != nil {
				go c.checkToken(l)
			}
			c.awaitFailover(ctx, l)
			return answer, err
		}
	}
	return answer, err
}

// sendOn sends a request over l. It ends with ctx or with the link. If it is slow, a failover is considered.
func sendOn[T any](ctx context.Context, c *cluster, l *link, request func(context.Context, *link) (T, error)) (T, error) {
	linked, cancel := context.WithCancel(l.lifeCtx)
	stop := context.AfterFunc(ctx, cancel)
	slow := time.AfterFunc(slowRequest, func() { c.failOverIfNeeded(l) })
	answer, err := request(l.withToken(linked), l)
	stop()
	cancel()
	slow.Stop()
	switch any(answer).(type) {
	case clientv3.OpResponse, *pb.LeaseGrantResponse: // not a keep-alive, which a deposed leader answers too
		if err == nil {
			l.served.Add(1)
		}
	}
	return answer, translate(ctx, err)
}

// logOut makes the next request log in again. The link ends after a delay, so that requests in flight can finish.
func (l *link) logOut() {
	already := l.loggedOut.Swap(true)
	if !already {
		time.AfterFunc(connectTimeout, l.end)
	}
}

// awaitFailover delays the error of a request until it is known whether another member works. Retries would otherwise
// fail on the same member, and FailFast would mistake that for an outage of the cluster.
func (c *cluster) awaitFailover(ctx context.Context, l *link) {
	if isUrgent(ctx) {
		c.liftDialLimits()
	}
	select {
	case <-c.failOverIfNeeded(l):
	case <-time.After(failoverWait):
	case <-ctx.Done():
	}
}

// failOverIfNeeded ends a link if another member works and the link's member does not. The next request then
// reconnects. Callers share one check in the background. The channel is closed when the check ends.
func (c *cluster) failOverIfNeeded(l *link) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.checked == nil {
		l.checked = make(chan struct{})
		go c.checkMember(l)
	}
	return l.checked
}

func (c *cluster) checkMember(l *link) {
	if c.mustFailOver(l, maxBusyTime) {
		c.abandoned.Store(l.member)
		l.end()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.checked)
	l.checked = nil
}

// mustFailOver reports whether the member of l lags behind another, and either answers nothing or lags for longer than
// maxBusy.
//
// A member that answers other requests meanwhile is only busy, probably with ours. Leaving it would fail
// all requests and watches, and their repetition would overload the next member.
func (c *cluster) mustFailOver(l *link, maxBusy time.Duration) bool {
	begun := time.Now()
	for served := l.served.Load(); c.lagsBehindOthers(l); served = l.served.Load() {
		if l.served.Load() == served || time.Since(begun) > maxBusy {
			return true
		}
	}
	return false
}

// lagsBehindOthers reports whether another member answers a probe well before the member of l does.
func (c *cluster) lagsBehindOthers(l *link) bool {
	ctx, cancel := context.WithTimeout(l.lifeCtx, connectTimeout)
	defer cancel()
	m, err := c.choose(ctx, nil, slowRequest, func(_ context.Context, m *member) bool { return m == l.member })
	return err == nil && m != l.member
}

// do sends one operation on keys.
func (c *cluster) do(ctx context.Context, op clientv3.Op) (clientv3.OpResponse, error) {
	return sendIfOneCluster(ctx, c, func(ctx context.Context, l *link) (clientv3.OpResponse, error) { return l.kv.Do(ctx, op) })
}

// doIf executes op if all conditions hold, and reports whether they did.
func (c *cluster) doIf(ctx context.Context, op clientv3.Op, conditions ...clientv3.Cmp) (bool, error) {
	answer, err := c.do(ctx, clientv3.OpTxn(conditions, []clientv3.Op{op}, nil))
	return err == nil && answer.Txn().Succeeded, err
}
