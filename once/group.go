package once

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"example.com/redlock"
)

var (
	mu     sync.Mutex // guards groups, and the fields of every group
	groups map[key]*group
)

// key identifies the callers that can share a request to the store. It includes the TTL, because the store may
// refuse one TTL and accept another.
type key struct {
	locker *redlock.Locker
	name   string
	ttl    time.Duration
}

// group is the callers of this process that wait for the same lock. Its leader goes to the store, and the followers
// wait for the leader. A group ends when it has no leader.
type group struct {
	key       key
	leader    *member
	followers []*member // in order of arrival
	// lastObstacle says why the group has to wait. blocked is closed when it is first set.
	lastObstacle *redlock.QuorumError
	blocked      chan struct{}
}

// member is a caller's place in a group.
type member struct {
	limits
	group *group
	// woken is closed when a follower becomes the leader, or is dismissed.
	woken chan struct{}
	// Before woken is closed, lease is set if the previous leader has passed on its lease, and failure if the follower
	// shares the leader's error.
	lease   *redlock.Lease
	failure error
}

// limits says when a caller began to wait, when its context ends, and when its Options.Wait runs out. givesUp is the
// earlier of those two ends.
type limits struct{ began, deadline, waitEnd, givesUp time.Time }

func newLimits(ctx context.Context, wait time.Duration) limits {
	never := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	l := limits{began: time.Now(), deadline: never, waitEnd: never}
	if deadline, ok := ctx.Deadline(); ok {
		l.deadline = deadline
	}
	if wait > 0 {
		l.waitEnd = l.began.Add(wait)
	}
	l.givesUp = slices.MinFunc([]time.Time{l.deadline, l.waitEnd}, time.Time.Compare)
	return l
}

// join adds a caller to the group of k. It reports whether the group is new, and the caller therefore its leader.
func join(k key, l limits) (m *member, first bool) {
	mu.Lock()
	defer mu.Unlock()
	m = &member{limits: l, group: groups[k], woken: make(chan struct{})}
	if m.group != nil {
		m.group.followers = append(m.group.followers, m)
		return m, false
	}
	if groups == nil {
		groups = make(map[key]*group)
	}
	m.group = &group{key: k, leader: m, blocked: make(chan struct{})}
	groups[k] = m.group
	return m, true
}

var errWaitOver = errors.New("the wait is over")

// limitWait returns a child of ctx that ends with errWaitOver once Options.Wait has run out and the group knows an
// obstacle. Until then the lock may be free, and a caller could not tell a held lock from an outage.
func (m *member) limitWait(ctx context.Context) (waitCtx context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(time.Until(m.waitEnd), func() {
		select {
		case <-m.group.blocked:
			cancel(errWaitOver)
		case <-ctx.Done():
		}
	})
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// await reports whether the follower m was woken before ctx ended. If not, m has left the group.
func (m *member) await(ctx context.Context) (woken bool) {
	select {
	case <-m.woken:
		return true
	case <-ctx.Done():
		mu.Lock()
		defer mu.Unlock()
		return !m.group.removeLocked(m)
	}
}

func (m *member) leads() bool {
	mu.Lock()
	defer mu.Unlock()
	return m.group.leader == m
}

// report records why the group has to wait, if m is the leader.
func (m *member) report(reason error) {
	mu.Lock()
	defer mu.Unlock()
	if m.group.leader != m {
		return
	}
	if m.group.lastObstacle == nil {
		close(m.group.blocked)
	}
	m.group.lastObstacle = m.group.key.quorumError(reason)
}

// obstacle returns the latest report, or nil.
func (m *member) obstacle() *redlock.QuorumError {
	mu.Lock()
	defer mu.Unlock()
	return m.group.lastObstacle
}

// dismiss ends the group and wakes all followers, if m is the leader. failure is nil if the result exists, and
// otherwise the store's error. The followers that have waited for minWait share that error, so that they do not wait
// out an outage one after another. The others continue, because the outage may be about to end.
func (m *member) dismiss(failure error, minWait time.Duration) {
	mu.Lock()
	defer mu.Unlock()
	if m.group.leader != m {
		return
	}
	for _, f := range m.group.followers {
		if failure != nil && time.Since(f.began) >= minWait {
			shared := m.group.key.quorumError(failure)
			shared.MayRemain = false // the follower has sent nothing
			f.failure = shared
		}
		close(f.woken)
	}
	m.group.endLocked()
}

// resign makes a follower the leader, if m is the leader. It wakes only that follower, so that work which keeps
// failing does not make every follower call done each time. It chooses the first of those that will wait longest,
// because each change of leader costs requests and the place in the queue.
func (m *member) resign() {
	mu.Lock()
	defer mu.Unlock()
	switch g := m.group; {
	case g.leader != m:
	case len(g.followers) == 0:
		g.endLocked()
	default:
		g.promoteLocked(slices.MaxFunc(g.followers, func(a, b *member) int { return a.givesUp.Compare(b.givesUp) }))
	}
}

// passOn gives the lease to the follower with the latest deadline, if that is later than the deadline of the leader m.
// Otherwise callers that have spent their time waiting would keep starting work that they cannot finish.
func (m *member) passOn(l *redlock.Lease) (passed bool) {
	mu.Lock()
	defer mu.Unlock()
	next := m
	for _, f := range m.group.followers {
		if f.deadline.After(next.deadline) {
			next = f
		}
	}
	if next != m {
		next.lease = l
		m.group.promoteLocked(next)
	}
	return next != m
}

func (g *group) promoteLocked(m *member) {
	g.removeLocked(m)
	g.leader = m
	close(m.woken)
}

// removeLocked reports whether m was a follower.
func (g *group) removeLocked(m *member) bool {
	i := slices.Index(g.followers, m)
	if i >= 0 {
		g.followers = slices.Delete(g.followers, i, i+1)
	}
	return i >= 0
}

func (g *group) endLocked() {
	g.leader, g.followers = nil, nil
	delete(groups, g.key)
	if len(groups) == 0 {
		groups = nil // a map does not shrink
	}
}
