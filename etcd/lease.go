package etcd

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// lease is an etcd lease. Only one claim uses it at a time, so it expires when that claim stops renewing it.
type lease struct {
	id  int64
	ttl time.Duration
	// renewed is when the last grant or renewal that succeeded was sent.
	renewed time.Time
	// granted is ttl, or the shortest lease of the server if that is longer.
	granted time.Duration
}

// age returns the time since the last renewal. It also checks the wall clock, because the monotonic clock stops while
// the machine is suspended.
func (l lease) age() time.Duration {
	now := time.Now()
	return max(now.Sub(l.renewed), now.Round(0).Sub(l.renewed))
}

// stale reports whether a twentieth of the TTL is over. A winner renews such a lease at once.
func (l lease) stale() bool { return l.age() > l.ttl/20 }

// halfExpired reports whether half of the lease's time is over.
func (l lease) halfExpired() bool { return l.age() >= l.ttl/2 }

func wholeSeconds(d time.Duration) time.Duration { return (d + time.Second - 1).Truncate(time.Second) }

// ensureLease asks etcd for a lease and stores it in held, unless held has one already.
func (c *cluster) ensureLease(ctx context.Context, held *lease, ttl time.Duration) error {
	if held.id != 0 {
		return nil
	}
	sent, ttl := time.Now(), wholeSeconds(ttl)
	answer, err := sendIfOneCluster(ctx, c, func(ctx context.Context, l *link) (*pb.LeaseGrantResponse, error) {
		return l.leases.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: int64(ttl / time.Second)})
	})
	*held = lease{answer.GetID(), ttl, sent, time.Duration(answer.GetTTL()) * time.Second}
	return err
}

// revoke ends a lease, if there is one. This deletes its key, and no delayed request can recreate the key.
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
	answer, err := sendIfOneCluster(ctx, c, func(ctx context.Context, l *link) (*pb.LeaseTimeToLiveResponse, error) {
		return l.leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
	})
	return time.Duration(max(0, min(answer.GetTTL()+1, answer.GetGrantedTTL()))) * time.Second, err
}
