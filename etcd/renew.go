package etcd

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// closeStreamTimeout is how long the server may take to end a stream of keep-alives.
const closeStreamTimeout = 5 * time.Second

// renewal asks for a lease to be renewed, if its key still matches place.
type renewal struct {
	dir   string
	place place
	ttl   time.Duration
}

// renewed is the outcome of a renewal.
type renewed struct {
	// sent is the time from which the lease counts.
	sent time.Time
	// read is the header of the read that has found the key.
	read *pb.ResponseHeader
	err  error
}

// renewAll sends a batch of store.renewals: one linearizable read of all keys, and then the keep-alives of the keys
// that are still valid. Each lease's time is measured from when the read was sent.
//
// A leader answers a keep-alive alone, even if it is deposed. The read proves who led after that
// moment, and every later leader gives all leases their full time again.
func (c *cluster) renewAll(ctx context.Context, renewals []renewal) ([]renewed, error) {
	ctx = urgently(ctx)
	gets := make([]clientv3.Op, len(renewals))
	for i, r := range renewals {
		gets[i] = clientv3.OpGet(r.place.key)
	}
	sent := time.Now()
	outcomes := make([]renewed, len(renewals))
	var ids []int64
	for i, found := range c.readAll(ctx, gets) {
		r, err := renewals[i], found.err
		if err == nil {
			_, err = newQueue(r.dir, found.GetResponseRange().GetKvs()).find(r.place)
		}
		if err == nil {
			ids = append(ids, r.place.lease)
		}
		outcomes[i] = renewed{sent, found.header, err}
	}
	answers, err := c.keepAlive(ctx, ids)
	for i, r := range renewals {
		o := &outcomes[i]
		if o.err != nil {
			continue
		}
		answer := answers[r.place.lease]
		switch {
		case answer == nil:
			o.err = cmp.Or(err, errNotRenewed)
		case answer.Header.GetRaftTerm() < o.read.GetRaftTerm():
			o.err = errDeposed
		default:
			o.err = keepAliveError(answer, r.ttl)
		}
	}
	return outcomes, nil
}

// keepAliveError returns nil if the answer renews the lease for its full TTL.
func keepAliveError(answer *pb.LeaseKeepAliveResponse, ttl time.Duration) error {
	switch left := time.Duration(answer.TTL) * time.Second; {
	case left <= 0:
		return errExpired
	case left < ttl: // a grpc-proxy whose keep-alive has failed says what is left
		return errNotRenewed
	}
	return nil
}

// keepAlive renews leases, and returns the answers by their ids. With an error some are missing.
//
// etcd answers the keep-alives of a stream one by one, and each may wait for the writes before it.
// So a stream has only a few, or a server that is busy with tries would starve them.
func (c *cluster) keepAlive(ctx context.Context, ids []int64) (map[int64]*pb.LeaseKeepAliveResponse, error) {
	var mu sync.Mutex // guards answers and failure
	var failure error
	answers := make(map[int64]*pb.LeaseKeepAliveResponse, len(ids))
	var all sync.WaitGroup
	for chunk := range slices.Chunk(ids, streamSize) {
		all.Go(func() {
			got, err := sendIfOneCluster(ctx, c, func(ctx context.Context, l *link) ([]*pb.LeaseKeepAliveResponse, error) {
				return l.keepAlive(ctx, chunk)
			})
			mu.Lock()
			defer mu.Unlock()
			failure = cmp.Or(failure, err)
			for _, answer := range got {
				answers[answer.ID] = answer
			}
		})
	}
	all.Wait()
	return answers, failure
}

// keepAlive sends keep-alives on a stream of their own. On a shared stream, a late answer could be mistaken for the
// answer to the next keep-alive. A grpc-proxy would also renew the leases by itself, and answer only at its own pace.
func (l *link) keepAlive(ctx context.Context, ids []int64) (answers []*pb.LeaseKeepAliveResponse, err error) {
	lifeCtx, cancel := context.WithCancel(l.withToken(l.lifeCtx))
	defer context.AfterFunc(ctx, cancel)()
	defer l.conn.expectAnswer()()
	stream, err := l.leases.LeaseKeepAlive(clientv3.WithRequireLeader(lifeCtx))
	if err != nil {
		cancel()
		return nil, err
	}
	defer func() { go closeStream(stream, cancel) }()
	for _, id := range ids {
		_ = stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // Recv has the reason
	}
	for range ids {
		answer, err := stream.Recv()
		if err != nil {
			return answers, err
		}
		answers = append(answers, answer)
	}
	return answers, nil
}

// closeStream lets the server end a stream, because a cancelled stream counts as a failed request in its metrics (as
// Unavailable on etcd 3.4). Call it only after receiving the answers, or a grpc-proxy will not send them.
func closeStream(stream pb.Lease_LeaseKeepAliveClient, cancel func()) {
	defer cancel()
	defer time.AfterFunc(closeStreamTimeout, cancel).Stop()
	_ = stream.CloseSend() // never fails
	_, _ = stream.Recv()
}
