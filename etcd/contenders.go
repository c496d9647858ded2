package etcd

import (
	"context"
	"sync"

	"example.com/redlock/internal/driver"
)

const (
	// manyContenders is the number of claims in this process from which a lock is assumed to be held.
	manyContenders = 4
	// One in enteringShare of a lock's contenders may write its key at a time, within these bounds. The share also
	// holds for all processes together, so a burst of callers waits here instead of timing out in etcd.
	enteringShare = 8
	minEntering   = 3
	maxEntering   = 64
)

// contenders has the claims of this process that wait for each name, and the writers that are about to.
// It only decides how and when they enter the queue. Exclusion does not depend on it.
type contenders struct {
	mu    sync.Mutex // guards byDir and its values
	byDir map[string]*contenderSet
}

// contenderSet holds the contenders for one lock.
type contenderSet struct {
	claims map[*claim]bool
	// free holds the unused permits to join the queue. permits is their total, which grows with the number of claims.
	free    chan struct{}
	permits int
}

// add counts c as a contender, and returns the free permits of its name.
func (s *contenders) add(c *claim) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.byDir[c.dir]
	if all == nil {
		all = &contenderSet{claims: make(map[*claim]bool), free: make(chan struct{}, maxEntering)}
		s.byDir[c.dir] = all
	}
	all.claims[c] = true
	for all.permits < min(max(len(all.claims)/enteringShare, minEntering), maxEntering) {
		all.permits++
		all.free <- struct{}{}
	}
	return all.free
}

// admit adds c, and waits for a permit to join the queue. releasePermit may be called more than once.
func (s *contenders) admit(ctx context.Context, c *claim) (releasePermit func(), err error) {
	free := s.add(c)
	leave := driver.Queued(ctx)
	defer leave()
	select {
	case <-free:
		return sync.OnceFunc(func() { free <- struct{}{} }), nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (s *contenders) remove(c *claim) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if all := s.byDir[c.dir]; all != nil {
		delete(all.claims, c)
		if len(all.claims) == 0 {
			delete(s.byDir, c.dir)
		}
	}
}

func (s *contenders) many(dir string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := s.byDir[dir]
	return all != nil && len(all.claims) >= manyContenders
}
