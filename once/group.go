package once

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"sync"
	"time"

	"example.com/redlock"
)

var (
	mu     sync.Mutex // guards groups, the fields of every group, and awaited
	groups map[key]*group
)

// lock identifies a lock within the process.
type lock struct {
	locker *redlock.Locker
	name   string
}

// key identifies the callers that can share a request to the store. It includes the TTL, because the store may
// refuse one TTL and accept another.
type key struct {
	lock
	ttl time.Duration
	// result is the type that the callers of Get expect. It is nil for Do.
	result reflect.Type
}

func (k key) usesFlights() bool { return k.result != nil }

// group contains the callers in this process that wait for the same lock. Its leader asks the store, and the followers
// wait for the leader. A group ends when it has no leader.
//
// The callers of Do take turns as the leader. The callers of Get are all followers, and their leader is a flight.
type group struct {
	key       key
	leader    *member
	followers []*member // in order of arrival
	// worker is the caller for which the leader has acquired the exclusive lease. Its Options.Wait no longer applies.
	worker *member
	// lastObstacle says why the group has to wait. blocked is closed when it is first set, and held is closed
	// when it first matches ErrHeld.
	lastObstacle  *redlock.QuorumError
	blocked, held chan struct{}
	// abandon cancels the leader. It is set only while the leader is a flight whose load has not begun.
	abandon func()
}

// member is the place of a caller or a flight in a group.
type member struct {
	limits
	// values is the caller's context.
	values context.Context
	group  *group
	// woken is closed when a follower becomes the leader, or is dismissed.
	woken chan struct{}
	// Before woken is closed, lease is set if the previous leader has passed on its lease, failure if the follower
	// shares the leader's error, and outcome if a flight has one.
	lease   *redlock.Lease
	failure error
	outcome *outcome
}

// limits says when a caller began to wait, when its context ends, and when its Options.Wait runs out. givesUp is the
// earlier of those two ends.
type limits struct {
	began, deadline, waitEnd, givesUp time.Time
	noWait                            bool
}

func newLimits(ctx context.Context, wait time.Duration) limits {
	never := time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)
	l := limits{began: time.Now(), deadline: never, waitEnd: never, noWait: wait == redlock.NoWait}
	if deadline, ok := ctx.Deadline(); ok {
		l.deadline = deadline
	}
	if wait != 0 {
		l.waitEnd = l.began.Add(max(wait, 0))
	}
	l.givesUp = slices.MinFunc([]time.Time{l.deadline, l.waitEnd}, time.Time.Compare)
	return l
}

// join adds a caller to the group of k. It reports whether the group is new, and the caller therefore its leader.
func join(ctx context.Context, k key, l limits) (m *member, first bool) {
	mu.Lock()
	defer mu.Unlock()
	m = newMember(ctx, l)
	if g := groups[k]; g != nil {
		g.addLocked(m)
		return m, false
	}
	newGroupLocked(k, m)
	return m, true
}

func newMember(ctx context.Context, l limits) *member {
	return &member{limits: l, values: ctx, woken: make(chan struct{})}
}

func newGroupLocked(k key, leader *member) *group {
	if groups == nil {
		groups = make(map[key]*group)
	}
	leader.group = &group{key: k, leader: leader, blocked: make(chan struct{}), held: make(chan struct{})}
	groups[k] = leader.group
	return leader.group
}

var errWaitOver = errors.New("the wait is over")

// limitWait returns a child of ctx that ends with errWaitOver once Options.Wait has run out and the group knows why it
// has to wait. Until then the lock may be free, and a caller could not tell a held lock from an outage. With NoWait
// only a holder counts as a reason, because TryAcquire also waits for the servers.
func (m *member) limitWait(ctx context.Context) (waitCtx context.Context, stop func()) {
	obstacle := m.group.blocked
	if m.noWait {
		obstacle = m.group.held
	}
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(time.Until(m.waitEnd), func() {
		select {
		case <-obstacle:
			if !m.works() {
				cancel(errWaitOver)
			}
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
		return !m.leave()
	}
}

// leave reports whether m was still a follower. The last one to leave ends a flight's wait for the lock.
func (m *member) leave() (left bool) {
	mu.Lock()
	defer mu.Unlock()
	g := m.group
	left = g.removeLocked(m)
	if left && len(g.followers) == 0 && g.abandon != nil {
		g.abandon()
		g.endLocked()
	}
	return left
}

func (m *member) works() bool {
	mu.Lock()
	defer mu.Unlock()
	return m.group.worker == m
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
	m.group.lastObstacle = m.group.key.quorumError(reason)
	closeOnceLocked(m.group.blocked)
	if errors.Is(reason, redlock.ErrHeld) {
		closeOnceLocked(m.group.held)
	}
}

func closeOnceLocked(c chan struct{}) {
	select {
	case <-c:
	default:
		close(c)
	}
}

// obstacle returns the latest reason why the group has to wait, or nil.
func (m *member) obstacle() *redlock.QuorumError {
	mu.Lock()
	defer mu.Unlock()
	return m.group.lastObstacle
}

// dismiss ends the group and wakes all followers, if m is the leader. failure is the store's error, or nil if they
// should just look again. The followers that have waited for minWait share that error, so that they do not wait
// out an outage one after another. The others continue, because the outage may be about to end.
func (m *member) dismiss(failure error, minWait time.Duration) {
	mu.Lock()
	defer mu.Unlock()
	if m.group.leader != m {
		return
	}
	for _, f := range m.group.followers {
		if failure != nil && time.Since(f.began) >= minWait {
			f.failure = forFollower(failure)
		}
		close(f.woken)
	}
	m.group.endLocked()
}

// forFollower returns the version of the leader's error that a follower gets.
func forFollower(err error) error {
	failed, ok := err.(*redlock.QuorumError)
	if !ok {
		return err
	}
	shared := *failed
	shared.MayRemain = false // the follower has sent nothing
	return &shared
}

// resign makes a follower the leader, if m is the leader. It wakes only that follower, so that work which keeps
// failing does not make every follower call done each time. It chooses the first of the followers that will give up
// last, because each change of leader costs requests and loses the place in the queue.
//
// A flight has no successor. It keeps its followers until it has an outcome, but later callers form a new group.
func (m *member) resign() {
	mu.Lock()
	defer mu.Unlock()
	switch g := m.group; {
	case g.leader != m:
	case g.key.usesFlights():
		g.unlistLocked()
	case len(g.followers) == 0:
		g.endLocked()
	default:
		g.promoteLocked(slices.MaxFunc(g.followers, func(a, b *member) int { return a.givesUp.Compare(b.givesUp) }))
	}
}

// chooseWorker decides which caller a new exclusive lease is for, if m is the leader. The lease was acquired with r.
func (m *member) chooseWorker(r *relay) {
	mu.Lock()
	defer mu.Unlock()
	switch g := m.group; {
	case g.leader != m:
	case g.key.usesFlights():
		g.worker = g.followers[0] // a flight without followers has been abandoned
	default:
		g.chooseLatestLocked(r)
	}
}

// chooseLatestLocked makes the caller with the latest deadline the worker, and gives r its values. Otherwise callers
// that have spent their time waiting would keep starting work that they cannot finish.
func (g *group) chooseLatestLocked(r *relay) {
	g.worker = g.leader
	for _, f := range g.followers {
		if f.deadline.After(g.worker.deadline) {
			g.worker = f
		}
	}
	r.passTo(g.worker)
}

// passOn gives the leader m's lease, which was acquired with r, to the worker. It returns false if m is to use the
// lease itself.
func (m *member) passOn(l *redlock.Lease, r *relay) (passed bool) {
	mu.Lock()
	defer mu.Unlock()
	g := m.group
	if g.key.usesFlights() {
		return false
	}
	if g.worker != m && !slices.Contains(g.followers, g.worker) { // it has left meanwhile
		g.chooseLatestLocked(r)
	}
	if g.worker == m {
		return false
	}
	g.worker.lease = l
	g.promoteLocked(g.worker)
	return true
}

func (g *group) promoteLocked(m *member) {
	g.removeLocked(m)
	g.leader, g.worker = m, nil
	close(m.woken)
}

func (g *group) addLocked(m *member) {
	m.group = g
	g.followers = append(g.followers, m)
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
	g.unlistLocked()
}

// unlistLocked prevents further callers from joining g.
func (g *group) unlistLocked() {
	if groups[g.key] == g {
		delete(groups, g.key)
	}
	if len(groups) == 0 {
		groups = nil // a map does not shrink
	}
}
