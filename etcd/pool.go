package etcd

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// maxIdle is how many leases the pool keeps.
	maxIdle = 256
	// maxRevokers limits the concurrent revocations in the background.
	maxRevokers = 8
	// revokeTimeout bounds one such revocation, and all of close. After a failure the remaining leases are left to
	// expire.
	revokeTimeout = 5 * time.Second
	// closeRevokeTimeout bounds each revocation of close.
	closeRevokeTimeout = 500 * time.Millisecond
)

// pool holds idle leases, which have no key and no request in flight, and are not renewed. Reusing a lease saves a
// claim two writes. Unwanted leases are revoked, because they may last for a day.
type pool struct {
	cluster *cluster

	mu       sync.Mutex // guards what follows
	leases   []lease    // in the order of their return
	unwanted []int64
	revokers int
	// revoked is closed when the last revoker has ended, and nil before the first.
	revoked chan struct{}
}

// put moves *held into the pool and clears it. It ignores the zero lease.
func (p *pool) put(held *lease) {
	if held.id == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leases = append(p.leases, *held)
	*held = lease{}
	if len(p.leases) > maxIdle {
		p.revokeLater(p.leases[0])
		p.leases = p.leases[1:]
	}
}

// take returns a lease for ttl that has half of its time left, or the zero lease.
func (p *pool) take(ttl time.Duration) lease {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := len(p.leases) - 1; i >= 0; i-- {
		l := p.leases[i]
		if l.ttl != wholeSeconds(ttl) {
			continue
		}
		p.leases = slices.Delete(p.leases, i, i+1)
		if !l.halfExpired() {
			return l
		}
		p.revokeLater(l)
	}
	return lease{}
}

// discard clears *held and revokes the lease in the background. It ignores the zero lease.
func (p *pool) discard(held *lease) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.revokeLater(*held)
	*held = lease{}
}

// revokeLater revokes a lease in the background. mu is held.
func (p *pool) revokeLater(l lease) {
	if l.id == 0 {
		return
	}
	p.unwanted = append(p.unwanted, l.id)
	if p.revokers == 0 {
		p.revoked = make(chan struct{})
	}
	if p.revokers < maxRevokers {
		p.revokers++
		go p.revokeUnwanted()
	}
}

func (p *pool) revokeUnwanted() {
	var err error
	for {
		id := p.nextUnwanted(err != nil)
		if id == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(p.cluster.lifeCtx, revokeTimeout)
		err = p.cluster.revoke(ctx, id)
		cancel()
	}
}

// nextUnwanted returns a lease to revoke. If it returns 0, the revoker is no longer counted and must end.
func (p *pool) nextUnwanted(failed bool) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if failed || len(p.unwanted) == 0 {
		p.unwanted = nil
		p.revokers--
		if p.revokers == 0 {
			close(p.revoked)
		}
		return 0
	}
	id := p.unwanted[0]
	p.unwanted = p.unwanted[1:]
	return id
}

// close revokes all leases that the pool has, until one request fails.
func (p *pool) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, revokeTimeout)
	defer cancel()
	ids, revoked := p.drain()
	err := parallel(ctx, len(ids), fanOut, func(ctx context.Context, i int) error {
		ctx, cancel := context.WithTimeout(ctx, closeRevokeTimeout)
		defer cancel()
		return p.cluster.revoke(ctx, ids[i])
	})
	if err == nil && revoked != nil {
		select {
		case <-revoked:
		case <-time.After(closeRevokeTimeout):
		case <-ctx.Done():
		}
	}
}

// drain empties the pool. It also returns a channel that is closed when the revocations in flight have ended.
func (p *pool) drain() (ids []int64, revoked <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ids = p.unwanted
	for _, l := range p.leases {
		ids = append(ids, l.id)
	}
	p.leases = nil
	p.unwanted = nil
	return ids, p.revoked
}
