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
	// sweepWidth is how many leases are revoked at once beside the work of callers.
	sweepWidth = 8
	// sweepLimit bounds one such revocation, and all of close. After a failure the rest is left to end by itself.
	sweepLimit = 5 * time.Second
	// closeLimit bounds each revocation of close.
	closeLimit = 500 * time.Millisecond
)

// pool has leases without a key, and without a request under way. It saves a claim two writes.
// Nobody renews them. Those that it has no use for are revoked, because they may last for a day.
type pool struct {
	cluster *cluster

	mu       sync.Mutex // guards what follows
	leases   []lease    // in the order of their return
	unwanted []int64
	sweepers int
	// swept is closed when the last sweeper has ended, and nil before the first.
	swept chan struct{}
}

// put takes the lease from its holder, if there is one.
func (p *pool) put(held *lease) {
	if held.id == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leases = append(p.leases, *held)
	*held = lease{}
	if len(p.leases) > maxIdle {
		p.condemn(p.leases[0])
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
		if !l.worn() {
			return l
		}
		p.condemn(l)
	}
	return lease{}
}

// discard takes the lease from its holder, if there is one, and has it revoked.
func (p *pool) discard(held *lease) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.condemn(*held)
	*held = lease{}
}

// condemn has a lease revoked soon. mu is held.
func (p *pool) condemn(l lease) {
	if l.id == 0 {
		return
	}
	p.unwanted = append(p.unwanted, l.id)
	if p.sweepers == 0 {
		p.swept = make(chan struct{})
	}
	if p.sweepers < sweepWidth {
		p.sweepers++
		go p.sweep()
	}
}

func (p *pool) sweep() {
	var err error
	for {
		id := p.nextUnwanted(err != nil)
		if id == 0 {
			return
		}
		ctx, cancel := context.WithTimeout(p.cluster.life, sweepLimit)
		err = p.cluster.revoke(ctx, id)
		cancel()
	}
}

// nextUnwanted returns a lease to revoke. The sweeper ends if that is 0.
func (p *pool) nextUnwanted(failed bool) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if failed || len(p.unwanted) == 0 {
		p.unwanted = nil
		p.sweepers--
		if p.sweepers == 0 {
			close(p.swept)
		}
		return 0
	}
	id := p.unwanted[0]
	p.unwanted = p.unwanted[1:]
	return id
}

// close revokes all leases that the pool has, until one request fails.
func (p *pool) close(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, sweepLimit)
	defer cancel()
	ids, swept := p.drain()
	err := sideBySide(ctx, len(ids), fanOut, func(ctx context.Context, i int) error {
		ctx, cancel := context.WithTimeout(ctx, closeLimit)
		defer cancel()
		return p.cluster.revoke(ctx, ids[i])
	})
	if err == nil && swept != nil {
		select {
		case <-swept:
		case <-time.After(closeLimit):
		case <-ctx.Done():
		}
	}
}

// drain empties the pool. It also returns what tells of the end of the revocations under way.
func (p *pool) drain() (ids []int64, swept <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	ids = p.unwanted
	for _, l := range p.leases {
		ids = append(ids, l.id)
	}
	p.leases, p.unwanted = nil, nil
	return ids, p.swept
}
