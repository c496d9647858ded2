package etcd

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// lease is a lease of etcd. It serves one claim at a time, so it ends with that claim's renewals.
type lease struct {
	id  int64
	ttl time.Duration
	// renewed is when the last grant or renewal that succeeded was sent.
	renewed time.Time
}

// age goes by the wall clock, too, because the other stands still while the machine is suspended.
func (l lease) age() time.Duration {
	now := time.Now()
	return max(now.Sub(l.renewed), now.Round(0).Sub(l.renewed))
}

func (l lease) stale() bool { return l.age() > l.ttl/20 }

func wholeSeconds(d time.Duration) time.Duration { return (d + time.Second - 1).Truncate(time.Second) }

// ensure has a lease granted in place of the zero lease.
func (c *cluster) ensure(ctx context.Context, held *lease, ttl time.Duration) error {
	if held.id != 0 {
		return nil
	}
	sent, ttl := time.Now(), wholeSeconds(ttl)
	answer, err := ask(ctx, c, func(ctx context.Context, l *link) (*pb.LeaseGrantResponse, error) {
		return l.leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(ttl / time.Second)})
	})
	*held = lease{answer.GetID(), ttl, sent}
	return err
}

// revoke ends a lease, if there is one. Its key goes, and no late request can bring it back.
func (c *cluster) revoke(ctx context.Context, id int64) error {
	if id == 0 {
		return nil
	}
	_, err := send(ctx, c, func(ctx context.Context, l *link) (*pb.LeaseRevokeResponse, error) {
		return l.leases.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id})
	})
	if errors.Is(err, errExpired) {
		return nil
	}
	return err
}

// remaining returns how long a lease lasts, rounded up to a second.
func (c *cluster) remaining(ctx context.Context, id int64) (time.Duration, error) {
	answer, err := ask(ctx, c, func(ctx context.Context, l *link) (*pb.LeaseTimeToLiveResponse, error) {
		return l.leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
	})
	return time.Duration(max(0, min(answer.GetTTL()+1, answer.GetGrantedTTL()))) * time.Second, err
}

// keepAlive renews a lease, from the moment at which a linearizable read was sent.
//
// A leader answers a keep-alive alone, even if it is deposed. The read proves who led after that
// moment, and every later leader gives all leases their full time again.
func (c *cluster) keepAlive(ctx context.Context, held *lease, read view) error {
	answer, err := ask(ctx, c, func(ctx context.Context, l *link) (*pb.LeaseKeepAliveResponse, error) {
		return l.keepAlive(ctx, held.id)
	})
	switch {
	case err != nil:
		return err
	case answer.Header.GetRaftTerm() < read.header.GetRaftTerm():
		return errDeposed
	case answer.TTL <= 0:
		return errExpired
	}
	held.renewed = read.sent
	return nil
}

// keepAlive ends the stream if it gives up, or the late answer would pass for that to the lease's
// next keep-alive. The other callers send theirs again.
func (l *link) keepAlive(ctx context.Context, id int64) (*pb.LeaseKeepAliveResponse, error) {
	for {
		s, err := l.keepAlives.get(ctx)
		if err != nil {
			return nil, err
		}
		answer, err := s.exchange(ctx, id, &pb.LeaseKeepAliveRequest{ID: id}, func(*pb.LeaseKeepAliveResponse) bool { return true })
		if err != nil {
			s.end(errAbandoned)
		}
		if !errors.Is(err, errAbandoned) {
			return answer, err
		}
	}
}

// pool has leases without a key, and without a request under way. It saves a claim two writes.
// Nobody renews them.
type pool struct {
	mu     sync.Mutex // guards leases
	leases []lease    // in the order of their return
}

// maxIdle bounds the pool, and so the search in it.
const maxIdle = 1024

func (p *pool) put(l lease) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leases = append(p.leases, l); len(p.leases) > maxIdle {
		p.leases = p.leases[1:]
	}
}

// take returns a lease for ttl that has half of its time left, or the zero lease.
func (p *pool) take(ttl time.Duration) lease {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, l := range slices.Backward(p.leases) {
		if l.ttl != wholeSeconds(ttl) {
			continue
		}
		if p.leases = slices.Delete(p.leases, i, i+1); l.age() < l.ttl/2 {
			return l
		}
	}
	return lease{}
}

func (p *pool) drain() (all []lease) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all, p.leases = p.leases, nil
	return all
}
